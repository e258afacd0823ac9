# How deploy.sh reaches Kubernetes: in the current context of kubectl.

kube() {
  kubectl "$@"
}
