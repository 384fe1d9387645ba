# shellcheck shell=bash
# Gives the cluster one cgroup, which the kubelet sees as the root of all cgroups. Source this file.

has_cgroup_v2() {
  [ -e /sys/fs/cgroup/cgroup.controllers ]
}

# cgroup_folders NAME prints the folder of the cgroup in each hierarchy. With version 1 it is below our own
# cgroup, whose limits still hold. Version 2 gives no controllers to the children of a cgroup that has processes.
cgroup_folders() {
  local controllers path
  if has_cgroup_v2; then
    echo "/sys/fs/cgroup/$1"
    return
  fi
  while IFS=: read -r _ controllers path; do
    controllers=${controllers#name=}
    path=/sys/fs/cgroup/${controllers:-unified}${path%/}
    [ ! -d "$path" ] || echo "$path/$1"
  done <"/proc/$$/cgroup"
}

# join_cgroup NAME creates the cgroup, and moves this shell into it.
join_cgroup() {
  local folder file
  for folder in $(cgroup_folders "$1"); do
    mkdir -p "$folder"
    if [ -e "$folder/cpuset.cpus" ] && ! has_cgroup_v2; then
      for file in cpuset.cpus cpuset.mems; do
        cat "$folder/../$file" >"$folder/$file"
      done
    fi
    # On a busy machine, the whole cluster would otherwise get as much CPU time as one process.
    [ ! -e "$folder/cpu.shares" ] || echo 8192 >"$folder/cpu.shares"
    echo "$BASHPID" >"$folder/cgroup.procs"
  done
}

# mount_cgroups mounts the hierarchies again, in a new cgroup namespace with a new /sys.
mount_cgroups() {
  local version=$1 controllers controller folder
  if [ "$version" = 2 ]; then
    mount -t cgroup2 cgroup2 /sys/fs/cgroup
    mkdir -p /sys/fs/cgroup/node
    echo $$ >/sys/fs/cgroup/node/cgroup.procs
    return
  fi
  mount -t tmpfs -o mode=755 tmpfs /sys/fs/cgroup
  while IFS=: read -r _ controllers _; do
    [ -n "$controllers" ] || continue
    folder=/sys/fs/cgroup/${controllers#name=}
    mkdir "$folder"
    mount -t cgroup -o "${controllers/#name=/none,name=}" cgroup "$folder"
    for controller in ${controllers//,/ }; do
      [ -e "/sys/fs/cgroup/${controller#name=}" ] || ln -s "$folder" "/sys/fs/cgroup/$controller"
    done
  done </proc/self/cgroup
}

# remove_cgroup NAME removes the cgroup with all below it. That succeeds when its last process has ended.
remove_cgroup() {
  local folder deadline=$((SECONDS + 60))
  for folder in $(cgroup_folders "$1"); do
    while [ -d "$folder" ] && ! find "$folder" -depth -type d -delete 2>/dev/null; do
      ((SECONDS < deadline)) || die "processes of the cluster still run in the cgroup $folder"
      sleep 0.1
    done
  done
}
