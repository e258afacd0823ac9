# The steps of member.sh with systemd.

owner=conclave
service_file=conclave.service

prepare_service() {
  [ -x /usr/local/bin/conclave ] ||
    fail '/usr/local/bin/conclave is missing. Install the package file: npm install --global --prefix /usr/local ./conclave-*.tgz'
  id "$owner" >/dev/null 2>&1 || useradd --system --user-group --shell /usr/sbin/nologin "$owner"
}

install_service() {
  install -m 644 /etc/conclave/conclave.service /etc/systemd/system/conclave.service
  systemctl daemon-reload
}

start_service() {
  systemctl enable --quiet conclave
  systemctl start --no-block conclave
}

wait_for_service() {
  timeout 120 systemctl start conclave || { journalctl -u conclave -n 10 --no-pager >&2 && false; }
}

# systemd reads the settings at each start.
reload_service() {
  :
}

stop_service() {
  systemctl stop conclave
}

run_as_member() {
  cd /
  runuser -u "$owner" -- env PATH="$PATH" \
    $(grep -E '^ETCD_(NAME|(DATA|WAL|BACKUP)_DIR|INITIAL_ADVERTISE_PEER_URLS)=' /etc/conclave/conclave.env) \
    sh "$@"
}
