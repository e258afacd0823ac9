# A service named orders, to copy. It needs the Secret that `conclave credentials orders` describes,
# in the same namespace; see docs/operations/deployment/kubernetes.md.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: orders
spec:
  replicas: 3
  selector:
    matchLabels:
      app.kubernetes.io/name: orders
  template:
    metadata:
      labels:
        app.kubernetes.io/name: orders
    spec:
      # Keep this above the pause of preStop (5 s) plus closeTimeoutMs in service.mjs (25 s).
      terminationGracePeriodSeconds: 35
      # With the container's settings below, this meets the Pod Security Standard "restricted".
      securityContext:
        runAsNonRoot: true
        # The user "node" of the official Node.js images.
        runAsUser: 1000
        runAsGroup: 1000
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: orders
          # Replace this with your image, which has service.mjs in its working directory.
          image: registry.example.com/orders:1.0.0
          command: [node, --env-file=/etc/conclave/conclave.env, service.mjs]
          ports:
            - { name: http, containerPort: 8080 }
          # Do not use this path for a liveness probe: it fails while the cluster is down at the start.
          readinessProbe:
            httpGet: { path: /readyz, port: http }
            periodSeconds: 3
            # app.health() can take a second.
            timeoutSeconds: 3
          # An Ingress sends requests for a few seconds after a pod's deletion, so SIGTERM must wait.
          # This needs no shell in the image, but Kubernetes 1.30. With an older one, use:
          #   exec: { command: [node, --eval, "setTimeout(() => {}, 5000)"] }
          lifecycle:
            preStop:
              sleep: { seconds: 5 }
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
          # With subPath, renewed certificates would not reach the pod.
          volumeMounts:
            - { name: conclave, mountPath: /etc/conclave, readOnly: true }
      volumes:
        - name: conclave
          secret: { secretName: conclave-orders }
---
apiVersion: v1
kind: Service
metadata:
  name: orders
spec:
  selector:
    app.kubernetes.io/name: orders
  ports:
    - { name: http, port: 80, targetPort: http }
