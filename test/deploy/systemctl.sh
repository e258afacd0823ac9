#!/bin/sh
# Stands for systemctl on the hosts of hosts.ts. It runs the command of conclave's unit with the
# unit's user and variables, but without its restrictions, and does not restart it.
set -eu
unit=/etc/systemd/system/conclave.service
setting() { sed -n "s/^$1=//p" "$unit"; }
is_running() { [ -e /run/conclave.pid ] && kill -0 "$(cat /run/conclave.pid)" 2>/dev/null; }

start() {
  is_running && return
  cd /
  setsid setpriv --reuid "$(setting User)" --regid "$(setting User)" --clear-groups \
    env -i PATH=/usr/local/bin:/usr/bin $(setting Environment) $(grep '^[A-Z]' "$(setting EnvironmentFile)") \
    $(setting ExecStart) </dev/null >>/var/log/conclave.log 2>&1 &
  echo $! >/run/conclave.pid
}

wait_until_ready() {
  until curl --silent --fail --noproxy '*' --output /dev/null http://127.0.0.1:2381/readyz; do
    is_running || { tail /var/log/conclave.log >&2 && exit 1; }
    sleep 0.1
  done
}

stop() {
  ! is_running || kill "$(cat /run/conclave.pid)"
  while is_running; do sleep 0.1; done
}

case $* in
  daemon-reload | 'enable --quiet conclave') ;;
  'start --no-block conclave') start ;;
  'start conclave') start && wait_until_ready ;;
  'is-active conclave') is_running ;;
  'stop conclave') stop ;;
  'restart conclave') stop && start && wait_until_ready ;;
  *) echo "systemctl $*: not supported" >&2 && exit 1 ;;
esac
