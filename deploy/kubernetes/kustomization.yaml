# A cluster of three members; see docs/operations/deployment/kubernetes.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - config-map.yaml
  - disruption-budget.yaml
  - network-policy.yaml
  - services.yaml
  - stateful-set.yaml
images:
  - name: conclave
    # Replace this with the name under which you have pushed the image.
    newName: registry.example.com/conclave
    newTag: 0.8.0
# Restarts the pods when a setting changes. The name of this ConfigMap ends in a digest of its files,
# and is an annotation of the pods. The ConfigMap itself is not deployed.
configMapGenerator:
  - name: conclave-settings
    files: [config-map.yaml]
    options:
      annotations: { config.kubernetes.io/local-config: "true" }
configurations:
  - name-references.yaml
