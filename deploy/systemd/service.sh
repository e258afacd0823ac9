# The steps of member.sh with systemd.

owner=conclave
service_file=conclave.service

prepare_service() {
  [ -x /usr/local/bin/conclave ] ||
    fail '/usr/local/bin/conclave is missing. Install the package file: npm install --global --prefix /usr/local ./conclave-*.tgz'
  id "$owner" >/dev/null 2>&1 || useradd --system --user-group --shell /usr/sbin/nologin "$owner"
}

install_service() {
  unit=/etc/systemd/system/conclave.service
  install -m 644 /etc/conclave/conclave.service $unit.new
  sync $unit.new
  mv $unit.new $unit
  sync /etc/systemd/system
  systemctl daemon-reload
}

start_service() {
  systemctl enable --quiet conclave
  for link in /etc/systemd/system/*/conclave.service; do
    [ ! -L "$link" ] || sync "$(dirname "$link")" /etc/systemd/system
  done
  systemctl start --no-block conclave
}

wait_for_service() {
  timeout 120 systemctl start conclave || { journalctl -u conclave -n 10 --no-pager >&2 && false; }
}

stop_service() {
  systemctl stop conclave
}

run_as_member() {
  cd /
  runuser -u "$owner" -- env PATH="$PATH" sh "$@"
}

is_service_ready() {
  systemctl is-active conclave >/dev/null
}

# systemd passes later mounts on to a running service.
sees_backups() {
  :
}
