# Gives each member a host name, such as conclave-0.conclave-members.
apiVersion: v1
kind: Service
metadata:
  name: conclave-members
spec:
  clusterIP: None
  # Members become ready only after they have found each other.
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: conclave
  ports:
    - { name: client, port: 2379, targetPort: client }
    - { name: peer, port: 2380, targetPort: peer }
    - { name: metrics, port: 2381, targetPort: metrics }
---
# One address for clients, which leads to the members that are ready.
apiVersion: v1
kind: Service
metadata:
  name: conclave
spec:
  selector:
    app.kubernetes.io/name: conclave
  ports:
    - { name: client, port: 2379, targetPort: client }
