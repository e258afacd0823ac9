# The steps of deploy.sh on Kubernetes, in the current context of kubectl.

namespace=$(sed -n 's/^namespace: *//p' "$folder/kustomization.yaml" | tr -d '\r"')

kube() {
  kubectl --namespace "$namespace" "$@"
}

list_members() {
  format_initial_cluster | tr , '\n' | sed 's/=.*//'
}

format_initial_cluster() {
  sed -n 's/^ETCD_INITIAL_CLUSTER=//p' "$folder/members/all/conclave.env" | tr -d '\r'
}

install_members() {
  installed=$(kube get secret conclave --ignore-not-found --output 'jsonpath={.data.key\.pem}')
  [ -n "$installed" ] || installed=$(kube get statefulset conclave --ignore-not-found --output name)
  [ -z "$installed" ] || [ "$installed" = "$(base64 <"$folder/members/all/key.pem" | tr -d '\r\n')" ] ||
    fail "the namespace $namespace has the members of another folder. Use that folder, another context of kubectl, or init with another --namespace."
  kubectl apply --kustomize "$folder"
}

# Changes fields of the container. A rolling update would wait for pods that cannot become ready.
replace_pods() {
  kube patch statefulset conclave \
    --patch '{"spec":{"template":{"spec":{"containers":[{"name":"conclave",'"$1"'}]}}}}'
  kube delete pods --selector app.kubernetes.io/name=conclave
}

wait_for_pods() {
  kube rollout status statefulset/conclave --timeout 10m ||
    fail "the pods are not ready. See: kubectl --namespace $namespace describe pods"
}

start_members() {
  if [ -n "$(kube get statefulset conclave --output 'jsonpath={..containers[0].command}')" ]; then
    replace_pods '"command":null'
  fi
  wait_for_pods
}

# The kubelet reads the ConfigMap at each start of a container.
reload_members() {
  :
}

# Only a running pod gives access to its volumes, so the pods run `sleep` in place of the members.
prepare_restore() {
  echo 'Stopping the members. If the restore fails, "sh deploy.sh" starts them again.'
  replace_pods '"command":["sleep","86400"],"args":null,"startupProbe":null,"livenessProbe":null,"readinessProbe":null'
  wait_for_pods
}

stop_members() {
  :
}

run_data_script() {
  pod=$1
  shift
  kube exec --stdin "$pod" -- sh /etc/conclave/data.sh "$@"
}
