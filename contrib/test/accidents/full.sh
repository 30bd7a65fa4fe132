# shellcheck shell=bash disable=SC2154 # run.sh sources this file
# The disks of all three servers fill up, and the servers are rebooted again and again.

full=(full1 full2 full3)
add_hosts "${full[@]}"

# fill_disk HOST: takes all free space, as a growing log would.
fill_disk() {
  local block
  for block in 1M 4k; do
    exits 1 dd if=/dev/zero of="$tmp/mnt/$1/filler" bs=$block oflag=append conv=notrunc status=none 2>/dev/null
    sync -f "$tmp/mnt/$1"
  done
}

# mount_disk HOST TYPE
mount_disk() {
  truncate -s 300M "$tmp/$1.img" # the least that XFS takes
  "mkfs.$2" -q "$tmp/$1.img"
  mount -o loop "$tmp/$1.img" "$tmp/mnt/$1"
}

step 'three servers have small disks of different types'
mkdir -p "$tmp"/mnt/full{1,2,3}
mount -t tmpfs -o size=64m tmpfs "$tmp/mnt/full1"
mount_disk full2 ext4
mount_disk full3 xfs # when it is full, it refuses even an empty file
for host in "${full[@]}"; do
  mkdir -m 700 "$tmp/mnt/$host/data"
  ln -s "mnt/$host/data" "$tmp/$host"
done
add_service full1 web
init full1
start full1
ready full1
for host in full2 full3; do
  enroll $host "$servers" >/dev/null
  start $host
done
await_match 60 'all servers vote' "${full[*]}" one_line voters at full1
at full1 kv put before kept
for host in "${full[@]}"; do is "${ip[full1]}" query "$host" web.service; done

step 'on full disks, every server starts each time and answers from its data'
for _ in 1 2 3; do
  for host in "${full[@]}"; do fill_disk "$host"; done
  for host in "${full[@]}"; do crash "${pid[$host]}"; done
  for host in "${full[@]}"; do fill_disk "$host"; done
  for host in "${full[@]}"; do start "$host"; done
  for host in "${full[@]}"; do is "${ip[full1]}" query "$host" web.service; done

  # An election writes the votes. It may fail, but it must have been tried before the next crash.
  retry 10 capture at full1 kv put during maybe || true
done

step 'a snapshot that does not fit names the full disk'
fill_disk full1
refused 'no space left on device' at full1 snapshot save -stale "$tmp/mnt/full1/backup.snap"
has_no 'damaged' <<<"$got"

step 'the servers take writes once there is space'
for host in "${full[@]}"; do rm "$tmp/mnt/$host/filler"; done
await 60 'a write succeeds' at full2 kv put after written
for host in "${full[@]}"; do
  is kept at "$host" kv get -stale before
  is written at "$host" kv get -stale after
done
