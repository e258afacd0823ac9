# One member on each machine; see docs/operations/deployment/init.md.
name: conclave
services:
  conclave:
    image: conclave:0.8.0
    # No registry has an image with this name.
    pull_policy: never
    # Behind published ports, a member cannot tell that the process of a client has ended.
    network_mode: host
    env_file: conclave.env
    # Not the image's 1000, which is often the id of a person on the machine.
    user: "2379:2379"
    volumes:
      - /etc/conclave:/etc/conclave:ro
      - /var/lib/conclave:/var/lib/conclave
      # With rslave, the member also sees storage that is mounted there later.
      - /var/backups/conclave:/var/backups/conclave:rslave
    restart: unless-stopped
    # The member needs up to 8 s to finish requests and transfer leadership.
    stop_grace_period: 15s
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    ulimits:
      nofile: 65536
    # Unlike the default driver, this one limits the size of the log.
    logging:
      driver: local
