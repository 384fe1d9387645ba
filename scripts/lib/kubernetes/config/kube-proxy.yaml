apiVersion: kubeproxy.config.k8s.io/v1alpha1
kind: KubeProxyConfiguration
clientConnection: {kubeconfig: /run/kubernetes/kubeconfig.yaml}
mode: iptables
clusterCIDR: 10.244.0.0/16
oomScoreAdj: 0
# The size of the table of connections is a setting of the whole machine. With 0, it stays as it is.
conntrack: {maxPerCore: 0}
