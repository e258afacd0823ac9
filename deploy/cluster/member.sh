#!/bin/sh
# Installs and starts the member of this machine. Run it as root; deploy.sh does that for you. The
# steps that depend on the service manager are in service.sh.
set -eu
cd "$(dirname "$0")"
PATH=$PATH:/usr/local/bin:/usr/sbin

fail() {
  printf 'Error: %s\n' "$*" >&2
  exit 1
}

. ./service.sh

install_member() {
  files="key.pem ca.pem cert.pem conclave.env member.sh service.sh data.sh $service_file"
  for file in $files; do
    [ -s "$file" ] || fail "the member's folder lacks $file. If the member has run, copy it back from /etc/conclave."
  done
  for file in key.pem ca.pem cert.pem; do
    grep -q -e '-----END' "$file" || fail "$file is not a complete PEM file. If the member has run, copy it back from /etc/conclave."
  done
  if [ -e /etc/conclave/key.pem ]; then
    tr -d '\r' <key.pem | cmp -s - /etc/conclave/key.pem ||
      fail '/etc/conclave/key.pem is the key of another member. To replace that member, stop it, and move /etc/conclave and /var/lib/conclave away.'
  elif [ -e /var/lib/conclave/data ]; then
    fail '/var/lib/conclave/data belongs to another cluster. Stop its member, and move the directory away.'
  fi
  prepare_service
  install -d -m 750 -g "$owner" /etc/conclave
  for directory in /var/lib/conclave /var/backups/conclave; do
    install -d -m 700 -o "$owner" -g "$owner" "$directory"
  done
  # A running member sees either the old or the new version of each file.
  for file in $files; do
    install -m 640 -g "$owner" /dev/null "/etc/conclave/$file.new"
    tr -d '\r' <"$file" >"/etc/conclave/$file.new"
    mv "/etc/conclave/$file.new" "/etc/conclave/$file"
  done
  install_service
}

[ "$(id -u)" = 0 ] || fail 'run this script as root.'
case ${1:-} in
  '')
    install_member
    start_service
    ;;
  install) install_member ;;
  start) start_service ;;
  wait) wait_for_service ;;
  reload) reload_service ;;
  stop) stop_service ;;
  data) shift && run_as_member /etc/conclave/data.sh "$@" ;;
  *) fail "unknown step $1: use install, start, wait or stop." ;;
esac
