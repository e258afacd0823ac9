#!/bin/sh
# The steps of a restore that run with the user and the variables of a member. deploy.sh calls them.
set -eu
umask 077
data=$ETCD_DATA_DIR

case $1 in
  list) [ ! -e "$ETCD_BACKUP_DIR" ] || ls "$ETCD_BACKUP_DIR" ;;
  read)
    conclave snapshot status "$ETCD_BACKUP_DIR/$2" >/dev/null
    cat "$ETCD_BACKUP_DIR/$2"
    ;;
  receive)
    [ -z "${ETCD_WAL_DIR:-}" ] || { echo 'Error: restore by hand if ETCD_WAL_DIR is set.' >&2 && exit 1; }
    cat >"$data.backup"
    conclave snapshot status "$data.backup" >/dev/null
    ;;
  # The old cluster may have claimed a tick within this second.
  time) sleep 1 && date -u +%Y-%m-%dT%H:%M:%SZ ;;
  restore)
    rm -rf "$data.restored"
    conclave snapshot restore "$data.backup" --ran-until "$2" --data-dir "$data.restored" \
      --name "$ETCD_NAME" --initial-cluster "$3" \
      --initial-advertise-peer-urls "$ETCD_INITIAL_ADVERTISE_PEER_URLS"
    if [ -e "$data" ]; then
      mv "$data" "$data.before-$2"
      echo "The previous data of $ETCD_NAME is in $data.before-$2. Delete it when you no longer need it."
    fi
    mv "$data.restored" "$data"
    rm "$data.backup"
    sync
    ;;
esac
