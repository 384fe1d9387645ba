# shellcheck shell=bash
# The variables of all commands inside the cluster. Source this file.

export PATH=/run/kubernetes/bin:$PATH:/usr/sbin
export KUBECONFIG=/run/kubernetes/kubeconfig.yaml KUBECACHEDIR=/run/kubernetes/kubectl-cache
export CONTAINERD_ADDRESS=/run/kubernetes/containerd.sock CONTAINERD_NAMESPACE=k8s.io
# No proxy can be reached from here.
unset {http,https,all}_proxy {HTTP,HTTPS,ALL}_PROXY
