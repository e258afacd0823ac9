# Keeps a majority running while nodes are drained.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: conclave
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: conclave
