# shellcheck shell=bash
# Gives the cluster one cgroup, which the kubelet sees as the root of all cgroups. Source this file.

cgroups=/sys/fs/cgroup

has_cgroup_v2() {
  [ -e "$cgroups/cgroup.controllers" ]
}

# cgroup_folders NAME prints the folder of the cgroup in each hierarchy. With version 1 it is below our own
# cgroup, whose limits still hold. Version 2 gives no controllers to the children of a cgroup that has processes.
cgroup_folders() {
  local controllers path
  if has_cgroup_v2; then
    echo "$cgroups/$1"
    return
  fi
  while IFS=: read -r _ controllers path; do
    controllers=${controllers#name=}
    path=$cgroups/${controllers:-unified}${path%/}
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

# enable_controllers FOLDER LEAF gives all controllers of a cgroup of version 2 to its children. The kernel refuses that
# while the cgroup has processes, so they move to the child LEAF. Only the machine's root, which has no type, may keep them.
enable_controllers() {
  local folder=$1 leaf=$1/$2 controllers pids pid attempt
  read -ra controllers <"$folder/cgroup.controllers" || true
  for attempt in {1..20}; do # a process may start a child meanwhile
    if [ -e "$folder/cgroup.type" ]; then
      mkdir -p "$leaf"
      mapfile -t pids <"$folder/cgroup.procs"
      for pid in "${pids[@]}"; do
        echo "$pid" 2>/dev/null >>"$leaf/cgroup.procs" || true # it may have ended
      done
    fi
    ! echo "${controllers[*]/#/+}" 2>/dev/null >"$folder/cgroup.subtree_control" || return 0
  done
  die "cannot enable the controllers ${controllers[*]} in $folder after $attempt attempts: the kubelet needs them"
}

# exec_in_cgroup NAME COMMAND... replaces this shell by a command, in a cgroup namespace whose root is the new cgroup.
exec_in_cgroup() {
  local name=$1
  shift
  if ! has_cgroup_v2; then
    join_cgroup "$name"
    exec unshare --cgroup "$@"
  fi
  enable_controllers "$cgroups" init # in a container, this root has the container's processes
  join_cgroup "$name"
  # The namespace begins at the cgroup of this process, so the process can leave that cgroup only afterwards.
  # shellcheck disable=SC2016 # the inner shell expands these
  exec unshare --cgroup bash -ec "$(declare -f die enable_controllers)"'; enable_controllers "$0" node; exec "$@"' "$cgroups/$name" "$@"
}

# mount_cgroups mounts the hierarchies again, in a new cgroup namespace with a new /sys.
mount_cgroups() {
  local version=$1 controllers controller folder
  if [ "$version" = 2 ]; then
    mount -t cgroup2 cgroup2 /sys/fs/cgroup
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
