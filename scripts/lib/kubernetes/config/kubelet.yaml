apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
containerRuntimeEndpoint: unix:///run/kubernetes/containerd.sock
runtimeRequestTimeout: 5m
cgroupDriver: cgroupfs
failCgroupV1: false
failSwapOn: false
oomScoreAdj: 0
authentication:
  x509: {clientCAFile: keys/ca.crt}
authorization: {mode: AlwaysAllow}
tlsCertFile: keys/node.crt
tlsPrivateKeyFile: keys/node.key
clusterDNS: [10.244.0.1]
clusterDomain: cluster.local
resolvConf: ""
volumePluginDir: /var/lib/kubelet/flex
# The node shares the disk and the memory with the machine. It must not evict pods or delete images when they run low.
evictionHard: {memory.available: "0%"}
imageGCHighThresholdPercent: 100
localStorageCapacityIsolation: false
