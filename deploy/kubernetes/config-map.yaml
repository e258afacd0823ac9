# Settings of all members. ETCD_A_B sets the flag --a-b. A member reads them when it starts.
apiVersion: v1
kind: ConfigMap
metadata:
  name: conclave
data:
  # Change this to "existing" once all members have started, so that a member with an empty
  # volume never founds a second cluster.
  ETCD_INITIAL_CLUSTER_STATE: new
  # The kubelet would restart a removed member forever.
  ETCD_IDLE_AFTER_REMOVAL: "true"
  ETCD_QUOTA_BACKEND_BYTES: "2147483648"
