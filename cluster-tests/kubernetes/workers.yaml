# Workers that append every task to a ledger. The test cluster's volumes are visible on all nodes.
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: ledger}
spec:
  accessModes: [ReadWriteOnce]
  resources: {requests: {storage: 1Gi}}
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: worker}
spec:
  selector: {matchLabels: {app: worker}}
  updateStrategy: {rollingUpdate: {maxUnavailable: 2}}
  template:
    metadata: {labels: {app: worker}}
    spec:
      enableServiceLinks: false
      securityContext: {runAsNonRoot: true, fsGroup: 10001, seccompProfile: {type: RuntimeDefault}}
      containers:
        - name: worker
          image: orbit:next
          command: [orbit, worker, exec, --task, ledger.write@1.0.0, --slots, "4", --, sh, -ec]
          args:
            - |
              echo "$ORBIT_EXECUTION_ID $ORBIT_UNIT $ORBIT_IDEMPOTENCY_KEY $ORBIT_REDELIVERY" >>/ledger/tasks
              (sleep 0.1 >/dev/null 2>&1 &) # an orphan for PID 1 to reap
              sleep 0.3
              cat
          env:
            - {name: ORBIT_ADDRESS, value: "http://orbit:7400"}
            - {name: ORBIT_TOKEN, valueFrom: {secretKeyRef: {name: orbit-auth, key: worker-token}}}
          # Without a request, the workers starve on a busy machine and fall behind the client.
          resources: {requests: {cpu: 250m}}
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          volumeMounts: [{name: ledger, mountPath: /ledger}, {name: ca, mountPath: /ca}]
      volumes:
        - {name: ledger, persistentVolumeClaim: {claimName: ledger}}
        - {name: ca, secret: {secretName: orbit-tls, optional: true, items: [{key: ca.crt, path: ca.crt}]}}
