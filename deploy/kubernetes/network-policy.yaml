# Limits who can connect. Without TLS and users, this is the only protection.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: conclave
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: conclave
  policyTypes: [Ingress]
  ingress:
    # Members only.
    - ports:
        - port: 2380
      from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: conclave
    # All pods in this namespace.
    - ports:
        - port: 2379
      from:
        - podSelector: {}
    # Metrics and probes, from anywhere.
    - ports:
        - port: 2381
