# A volume for the full-disk scenario, which mounts a small tmpfs at its path.
apiVersion: v1
kind: PersistentVolume
metadata: {name: small}
spec:
  storageClassName: small
  capacity: {storage: 512Mi}
  accessModes: [ReadWriteOnce]
  local: {path: /var/small}
  nodeAffinity:
    required:
      nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [node-1]}]}]
