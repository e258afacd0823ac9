#!/bin/sh
# Installs and starts the member of this machine. Run it as root; deploy.sh does that for you, after
# it has checked the files. The steps that depend on the service manager are in service.sh.
#
# In /etc/conclave, .next/ has the settings that wait for a restart, and .previous/ the last ones that
# worked. The file "started" has a digest of those with which the member has become ready.
set -eu
cd "$(dirname "$0")"
PATH=$PATH:/usr/local/bin:/usr/sbin
etc=/etc/conclave

fail() {
  printf 'Error: %s\n' "$*" >&2
  exit 1
}

. ./service.sh
settings="conclave.env $service_file"

# FROM TO FILES. A running member sees either the old or the new version of each file.
copy_files() (
  install -d -m 750 -g "$owner" $etc "$2" $etc/.new
  umask 027
  for file in $3; do tr -d '\r' <"$1/$file" >"$etc/.new/$file"; done
  cd $etc/.new
  chgrp "$owner" $3
  mv $3 "$2"
)

is_installed() {
  tr -d '\r' <"$1" | cmp -s - "$etc/$1"
}

# Prints the lines that stay the same when a member gets a new key.
print_identity() {
  tr -d "\r \"'" <"$1" | grep -E '^ETCD_(NAME|INITIAL_CLUSTER_TOKEN)=' | sort
}

# Installs the files that need no restart, and puts the others into .next/.
install_member() {
  files='key.pem cert.pem ca.pem member.sh service.sh data.sh'
  if [ -e crl.pem ]; then files="$files crl.pem"; fi
  for file in $files $settings; do
    [ -s "$file" ] || fail "the member's folder lacks $file. If the member has run, copy it back from $etc."
  done
  if [ -e $etc/key.pem ]; then
    is_installed key.pem || [ "$(print_identity conclave.env)" = "$(print_identity $etc/conclave.env)" ] ||
      fail "$etc/key.pem is the key of another member. To replace that member, stop it, and move $etc and /var/lib/conclave away."
  elif [ -e /var/lib/conclave/data ]; then
    fail '/var/lib/conclave/data belongs to another cluster. Stop its member, and move the directory away.'
  fi
  prepare_service
  install -d -m 700 -o "$owner" -g "$owner" /var/lib/conclave
  install -d -m 700 -o "$owner" -g "$owner" /var/backups/conclave ||
    echo "Warning: make sure that the user $owner can write to /var/backups/conclave." >&2
  copy_files . $etc "$files"
  copy_files . $etc/.next "$settings"
}

use_settings() {
  copy_files "$etc/$1" $etc "$settings"
  install_service
}

configure() {
  if [ -e $etc/started ] || { [ -e "$etc/$service_file" ] && [ ! -e $etc/.previous ]; }; then
    copy_files $etc $etc/.previous "$settings"
  fi
  rm -f $etc/started
  use_settings .next
}

# Installs the member without deploy.sh. It restarts no member.
install_by_hand() {
  for file in *.pem; do
    grep -q -e '-----END' "$file" || fail "$file is not a complete PEM file. If the member has run, copy it back from $etc."
  done
  install_member
  if ! is_installed conclave.env || ! is_installed "$service_file"; then
    if is_service_ready; then echo "To use the changed settings, run: sh $etc/member.sh stop start wait"; fi
    configure
  fi
  start_service
}

[ "$(id -u)" = 0 ] || fail 'run this script as root.'
[ $# -gt 0 ] || install_by_hand
while [ $# -gt 0 ]; do
  case $1 in
    install) install_member ;;
    status)
      if is_service_ready; then
        echo ready
        sees_backups || echo hidden-backups
        # Another program, such as the deploy.sh of 0.3, may have replaced the settings since.
        [ ! -e $etc/started ] || [ $etc/conclave.env -nt $etc/started ] || cat $etc/started
      fi
      ;;
    configure) configure ;;
    revert) if [ ! -e $etc/started ] && [ -e $etc/.previous ]; then use_settings .previous; fi ;;
    start) start_service ;;
    wait) wait_for_service ;;
    record) shift && echo "$1" >$etc/started ;;
    stop) stop_service ;;
    data)
      shift
      run_as_member $etc/data.sh "$@"
      exit
      ;;
    *) fail "unknown step $1: use start, wait or stop." ;;
  esac
  shift
done
