# How deploy.sh reaches a member: with ssh, under the name in members/*/host. It needs root there,
# or sudo without a password. For localhost it needs no ssh.

# Runs a shell command on the machine of a member.
run_on() {
  host=$(tr -d '\r' <"$folder/members/$1/host")
  if [ "$host" = localhost ]; then sh -c "$2"; else ssh -- "$host" "$2"; fi
}
