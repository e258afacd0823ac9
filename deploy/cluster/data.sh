#!/bin/sh
# The steps that run as the user of a member, most of them for a restore. deploy.sh calls them:
#   data.sh STEP DATA_DIR BACKUP_DIR [ARGUMENTS]
set -eu
umask 077
step=$1 data=$(readlink -m "$2") backups=$3
shift 3

# Broken storage for backups must not prevent a restore from a file.
sync_backups() {
  [ ! -d "$backups" ] || sync -f "$backups" || true
}

case $step in
  list) [ ! -e "$backups" ] || ls "$backups" ;;
  read) cat "$backups/$1" ;;
  receive)
    if mountpoint -q "$data"; then
      echo "Error: $data is a mount point, which cannot be renamed. Restore by hand." >&2
      exit 1
    fi
    mkdir -p "$(dirname "$data")"
    cat >"$data.backup"
    ;;
  time) date +%s ;;
  build)
    rm -rf "$data.restored"
    conclave snapshot restore "$data.backup" --data-dir "$data.restored" "$@"
    ;;
  # TIME MARK. Whenever this step is cut short, "undo" brings the previous data back.
  swap)
    mkdir -p "$data"
    mv -T "$data" "$data.before-$1"
    mv -T "$data.restored" "$data"
    [ -z "$backups" ] || { mkdir -p "$backups" && touch "$backups/$2"; } || true
    sync_backups
    sync -f "$data"
    echo "$data.before-$1"
    ;;
  # TIME REVISION. Backups from that revision on have the restored data.
  undo)
    [ -z "$backups" ] || rm -f "$backups/restored-$1"-*.mark || true
    sync_backups
    [ -e "$data.before-$1" ] || exit 0
    for file in "${backups:-/nonexistent}"/*-r*[0-9].db; do
      revision=${file##*-r}
      if [ "${revision%.db}" -ge "$2" ] 2>/dev/null; then mv "$file" "$file.undone" || true; fi
    done
    sync_backups
    [ ! -e "$data" ] || mv -T "$data" "$data.undone-$1"
    mv -T "$data.before-$1" "$data"
    sync -f "$data"
    ;;
  # URL [CERT KEY]. The image has no curl. The request stays on this machine, so any name is right.
  metrics)
    node -e 'const [url, ...files] = process.argv.slice(1)
      const [cert, key] = files.map((file) => fs.readFileSync(file))
      const options = { cert, key, rejectUnauthorized: false, signal: AbortSignal.timeout(60000) }
      require(url.split(":")[0])
        .get(url, options, (response) => response.pipe(process.stdout))
        .on("error", ({ message }) => console.error(`Error: could not read ${url}: ${message}`))' "$@"
    ;;
  clean) rm -rf "$data.backup" "$data.restored" ;;
  *) echo "Error: unknown step $step. Run \"conclave init --update\"." >&2 && exit 1 ;;
esac
