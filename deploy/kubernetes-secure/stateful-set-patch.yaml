# The settings that differ between the pods. All others are in members/all/conclave.env.
- op: replace
  path: /spec/template/spec/containers/0/env
  value:
    - name: ETCD_NAME
      valueFrom:
        fieldRef: { fieldPath: metadata.name }
    - name: ETCD_ADVERTISE_CLIENT_URLS
      value: https://$(ETCD_NAME).$(DOMAIN):2379
    - name: ETCD_INITIAL_ADVERTISE_PEER_URLS
      value: https://$(ETCD_NAME).$(DOMAIN):2380
- op: add
  path: /spec/template/spec/volumes
  value:
    - name: certificates
      secret: { secretName: conclave, defaultMode: 288 } # 0440
- op: add
  path: /spec/template/spec/containers/0/volumeMounts/-
  value: { name: certificates, mountPath: /etc/conclave, readOnly: true }
- op: add
  path: /spec/template/spec/containers/0/volumeMounts/-
  value: { name: backups, mountPath: /var/backups/conclave }
# Give this volume a storageClassName that outlives the volume with the data.
- op: add
  path: /spec/volumeClaimTemplates/-
  value:
    metadata: { name: backups }
    spec:
      accessModes: [ReadWriteOnce]
      resources:
        requests: { storage: 20Gi }
