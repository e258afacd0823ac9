#!/bin/sh
# Checks, installs and starts the member of this machine. Run it as root, or let deploy.sh do that
# for you. The steps that depend on the service manager are in service.sh.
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

# FROM TO FILES. Each file has either its old or its new version, even after a power cut. A sync that
# takes no arguments, as on macOS, ignores them and writes all files.
copy_files() (
  install -d -m 750 -g "$owner" $etc "$2" $etc/.new
  umask 027
  for file in $3; do tr -d '\r' <"$1/$file" >"$etc/.new/$file"; done
  cd $etc/.new
  chgrp "$owner" $3
  sync $3
  mv $3 "$2"
  sync "$2" $etc $etc/..
)

# FILE COMMAND. Replaces a file durably with the output of a command, and keeps its owner and mode.
replace_file() (
  file=$1
  shift
  { [ ! -e "$file" ] || cp -p "$file" "$file.new"; } && "$@" >"$file.new" &&
    sync "$file.new" && mv "$file.new" "$file" && sync "$(dirname "$file")"
)

is_installed() {
  tr -d '\r' <"$1" | cmp -s - "$etc/$1"
}

# Prints the lines that stay the same when a member gets a new key.
print_identity() {
  tr -d "\r \"'" <"$1" | grep -E '^ETCD_(NAME|INITIAL_CLUSTER_TOKEN)=' | sort
}

# Refuses an incomplete folder, and a machine that has another member.
prepare_member() {
  files='key.pem cert.pem ca.pem member.sh service.sh data.sh'
  if [ -e crl.pem ]; then files="$files crl.pem"; fi
  for file in $files $settings; do
    [ -s "$file" ] || fail "the member's folder lacks $file. If the member has run, copy it back from $etc."
  done
  if [ -e $etc/key.pem ]; then
    # With the scripts of 0.5, a power cut could leave the files empty.
    [ ! -s $etc/key.pem ] || is_installed key.pem ||
      [ "$(print_identity conclave.env)" = "$(print_identity $etc/conclave.env)" ] ||
      fail "$etc/key.pem is the key of another member. To replace that member, stop it, and move $etc and /var/lib/conclave away."
  elif [ -e /var/lib/conclave/data ]; then
    fail '/var/lib/conclave/data belongs to another cluster. Stop its member, and move the directory away.'
  fi
  prepare_service
  install -d -m 700 -o "$owner" -g "$owner" /var/lib/conclave
  sync /var/lib/conclave /var/lib/conclave/..
  { install -d -m 700 -o "$owner" -g "$owner" /var/backups/conclave && sync /var/backups/conclave /var/backups/conclave/..; } ||
    echo "Warning: make sure that the user $owner can write to /var/backups/conclave." >&2
}

# Installs the files that need no restart, and puts the others into .next/.
install_member() {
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
  sync $etc
  use_settings .next
}

# Makes the checks of deploy.sh, on a copy that the member's user or container can read.
check_member() (
  copy=$etc/.check
  trap 'rm -rf $copy' EXIT
  rm -rf $copy
  copy_files . $copy "$files $settings"
  [ ! -e $etc/crl.pem ] || cp -p $etc/crl.pem $copy/installed-crl.pem
  compose_file=$copy/compose.yaml
  is_valid=yes
  output=$(run_as_member -c 'conclave deploy --check --dir "$0"' $copy </dev/null 2>&1) || is_valid=
  [ -z "$output" ] || printf '%s\n' "$output" | sed "s,$copy/,./,g; s,$copy,the member's folder,g" >&2
  [ -z "$is_valid" ] || exit 0
  case $output in
    *cluster.json*) fail 'this script needs conclave 0.5 or newer. Upgrade it, and run the script again.' ;;
    *'Nothing was installed'*) exit 1 ;;
    *) fail 'nothing was installed.' ;;
  esac
)

# FILE NAME. Prints the value of a setting.
print_setting() {
  tr -d '\r' <"$1" | sed -n "s/^[[:space:]]*$2[[:space:]]*=[[:space:]]*//p" | tail -n 1 | sed "s/[[:space:]][[:space:]]*#.*//; s/[[:space:]]*$//; s/^[\"']//; s/[\"']$//"
}

# Keeps a member with an empty disk from founding a second cluster.
mark_founded() {
  for file; do
    replace_file "$file" sed -E "s/^([[:space:]]*$state[[:space:]]*=[[:space:]]*[\"']?)new/\1existing/" "$file"
  done
}

# Waits for the log, which a member creates at its first start without the others.
wait_for_log() {
  data=$(print_setting $etc/conclave.env ETCD_DATA_DIR)
  log=$(print_setting $etc/conclave.env ETCD_WAL_DIR)
  for _ in $(seq 600); do
    [ -z "$(find "${log:-${data:-/var/lib/conclave/data}/member}" -name '*-*.log' 2>/dev/null)" ] || return 0
    sleep 0.1
  done
  fail "the member has not created its data within a minute. Check its log, remove the cause, and run this script again. If it has lost its disk, replace it with \"conclave member remove\" and \"member add\", or restore a backup."
}

# Fails if the cluster needs this member for its majority. One of two always does, and may restart.
check_majority() {
  is_service_ready || return 0
  force="To restart it anyway, run: sh $etc/member.sh stop start wait"
  url=$(print_setting $etc/conclave.env ETCD_LISTEN_METRICS_URLS)
  metrics=$(run_as_member $etc/data.sh metrics / '' "${url%%,*}/metrics" </dev/null) || true
  count() { printf '%s\n' "$metrics" | grep -c "^$1.* 1\$" || true; }
  all=$(count etcd_network_known_peers) others=$(count etcd_network_active_peers)
  [ "$all" -gt 0 ] || fail "could not read the member's metrics, which show whether the cluster needs it. $force"
  [ "$(count etcd_server_has_leader)" = 0 ] || [ "$others" -gt $((all / 2)) ] || [ "$others" = $((all - 1)) ] ||
    fail "did not restart the member, because the cluster would lose its majority: it reaches only $others of the $((all - 1)) other members. Check their logs and port 2380, and run this command again. $force"
}

# Installs the member without deploy.sh. It restarts no member that is ready.
install_by_hand() {
  state=ETCD_INITIAL_CLUSTER_STATE
  prepare_member
  check_member
  was_ready=$(! is_service_ready || echo yes)
  was_founded=$([ ! -e $etc/conclave.env ] || print_setting $etc/conclave.env $state)
  install_member
  [ "$was_founded" != existing ] || mark_founded $etc/.next/conclave.env
  if ! (cd $etc/.next && is_installed conclave.env && is_installed "$service_file"); then
    [ -z "$was_ready" ] || echo "To use the changed settings, run: sh $etc/member.sh restart"
    configure
  fi
  start_service
  wait_for_log
  [ "$(print_setting $etc/conclave.env $state)" = new ] || return 0
  mark_founded $etc/conclave.env $etc/.next/conclave.env
  mark_founded conclave.env 2>/dev/null || true
  echo "The member has its data, so $state is now \"existing\". Set that in your other copies of its conclave.env too."
  # A container keeps the variables with which it was created.
  [ "$service_file" = compose.yaml ] || return 0
  if [ -n "$was_ready" ]; then
    echo "To use the changed settings, run: sh $etc/member.sh restart"
  else
    stop_service
    start_service
  fi
}

[ "$(id -u)" = 0 ] || fail 'run this script as root.'
[ $# -gt 0 ] || install_by_hand
while [ $# -gt 0 ]; do
  case $1 in
    install)
      prepare_member
      install_member
      ;;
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
    record) shift && replace_file $etc/started echo "$1" ;;
    stop) stop_service ;;
    restart)
      check_majority
      stop_service
      start_service
      wait_for_service
      ;;
    data)
      shift
      run_as_member $etc/data.sh "$@"
      exit
      ;;
    *) fail "unknown step $1: use restart, start, wait or stop." ;;
  esac
  shift
done
