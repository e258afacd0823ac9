#!/bin/sh
# Runs the cluster that this folder describes. The steps that depend on the platform are in
# platform.sh.
set -eu

usage='Usage:
  sh deploy.sh                   start the members, and bring them changed files without a restart
  sh deploy.sh --restore [FILE]  replace all data with a backup; default: the newest scheduled one'

folder=$(cd "$(dirname "$0")" && pwd)

fail() {
  printf 'Error: %s\n' "$*" >&2
  exit 1
}

. "$folder/platform.sh"

deploy() {
  install_members
  start_members
  for file in "$folder"/members/*/conclave.env; do
    grep -q '^ETCD_INITIAL_CLUSTER_STATE=new' "$file" || continue
    settings=$(sed 's/^\(ETCD_INITIAL_CLUSTER_STATE\)=new/\1=existing/' "$file")
    printf '%s\n' "$settings" >"$file"
    was_new=true
  done
  if [ -n "${was_new:-}" ]; then
    install_members
    reload_members
  fi
  echo 'All members are ready.'
}

# Copies the newest intact backup of all members to $backup.
fetch_newest_backup() {
  found=
  for member in $(list_members); do
    names=$(run_data_script "$member" list </dev/null)
    # Each line gets the revision and the time in front, to sort by them.
    found="$found$(printf '\n%s' "$names" | sed -n "s/.*-\([0-9TZ]*\)-r\([0-9]*\)\.db$/\2 \1 $member\/&/p")
"
  done
  for path in $(printf '%s' "$found" | sort -k 1,1nr -k 2,2r | cut -d ' ' -f 3); do
    if run_data_script "${path%/*}" read "${path#*/}" </dev/null >"$backup"; then
      echo "Restoring ${path#*/}."
      return
    fi
    echo "Warning: could not read ${path#*/}, trying an older backup." >&2
  done
  fail 'no member has an intact scheduled backup. Give the path of a backup after --restore.'
}

restore() {
  backup=${1:-}
  [ -z "$backup" ] || [ -f "$backup" ] || fail "$backup is not a file."
  printf 'A restore stops the members, and discards all writes since the backup. Continue? [y/N] '
  read -r answer || answer=
  case $answer in [yY]*) ;; *) fail 'nothing was changed. In a script, run: echo y | sh deploy.sh --restore' ;; esac
  install_members
  prepare_restore
  if [ -z "$backup" ]; then
    backup=$(mktemp)
    trap 'rm -f "$backup"' EXIT
    fetch_newest_backup
  fi
  for member in $(list_members); do run_data_script "$member" receive <"$backup"; done
  stop_members
  ran_until=$(run_data_script "$member" time </dev/null)
  for member in $(list_members); do
    run_data_script "$member" restore "$ran_until" "$(format_initial_cluster)" </dev/null ||
      fail "could not restore $member. Remove the cause, and run this command again."
  done
  deploy
}

case $#,${1:-} in
  0,) deploy ;;
  [12],--restore) shift && restore "$@" ;;
  1,-h | 1,--help) echo "$usage" ;;
  *) fail "unknown arguments: $*
$usage" ;;
esac
