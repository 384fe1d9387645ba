# shellcheck shell=bash
# Sets up the new namespaces of the node, so that Kubernetes changes nothing on the machine. Source this file.

# isolate_files STATE puts the cluster's folder at /run/kubernetes. Writes to the folders of the system stay in memory.
isolate_files() {
  local folder version=1
  ! has_cgroup_v2 || version=2
  mount -t proc proc /proc
  umount --recursive --lazy /sys
  mount -t sysfs sysfs /sys
  mount_cgroups $version

  mount -t tmpfs -o mode=755 tmpfs /run
  mkdir -p /run/kubernetes "$1"/{log,kubelet}
  mount --bind "$1" /run/kubernetes
  for folder in /etc /var/lib; do
    mkdir -p "/run/overlay$folder"/{upper,work}
    mount -t overlay -o "lowerdir=$folder,upperdir=/run/overlay$folder/upper,workdir=/run/overlay$folder/work" overlay $folder
  done
  # The kubelet deletes what it does not know in these two folders.
  mkdir -p /var/lib/kubelet
  mount --bind /run/kubernetes/kubelet /var/lib/kubelet
  mount --bind /run/kubernetes/log /var/log
  mount --make-rshared /
}

# isolate_sysctls covers the settings of the whole kernel that the kubelet would change. It finds the values that it wants.
isolate_sysctls() {
  local setting file
  for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \
    kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
    file=$(mktemp -p /run)
    echo "${setting#*=}" >"$file"
    mount --bind "$file" "/proc/sys/${setting%=*}"
  done
}

# isolate_network creates the bridge of the pods. Its address is also that of the node and of the DNS server.
isolate_network() {
  echo node >/proc/sys/kernel/hostname
  ip link set lo up
  # Without an address of its own, a bridge takes that of one of the pods, and changes it when the pod ends.
  ip link add cni0 address 02:00:00:00:00:01 type bridge
  ip address add 10.244.0.1/16 dev cni0
  ip link set cni0 up
  ip route add 10.96.0.0/16 dev cni0
  echo 1 >/proc/sys/net/ipv4/ip_forward

  rm -f /etc/{resolv.conf,hosts,nsswitch.conf}
  printf '%s\n' 'nameserver 10.244.0.1' 'search default.svc.cluster.local svc.cluster.local cluster.local' 'options ndots:5' >/etc/resolv.conf
  printf '%s\n' '127.0.0.1 localhost' '10.244.0.1 node' >/etc/hosts
  echo 'hosts: files dns' >/etc/nsswitch.conf
}
