# A weekly scrub. One that was stopped goes on at the next run, from the position in its volume.
apiVersion: batch/v1
kind: CronJob
metadata: {name: nova-scrub}
spec:
  schedule: "17 2 * * 0"
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 0 # It exits with 1 if it finds something, which another run would find again.
      podFailurePolicy:
        rules:
          - {action: Ignore, onPodConditions: [{type: DisruptionTarget, status: "True"}]}
      template:
        spec:
          enableServiceLinks: false # Their variables would begin with NOVA_, like settings.
          serviceAccountName: nova
          securityContext: {runAsNonRoot: true, fsGroup: 65532, seccompProfile: {type: RuntimeDefault}}
          restartPolicy: Never
          containers:
            - name: scrub
              image: nova
              args: [verify, --report, --rate-mib=32, --resume=/var/lib/nova-scrub/position, --progress=10m]
              envFrom:
                - configMapRef: {name: nova}
                - secretRef: {name: nova-credentials, optional: true}
              securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
              resources: {requests: {cpu: 250m, memory: 512Mi, ephemeral-storage: 8Gi}, limits: {memory: 512Mi}}
              volumeMounts:
                - {name: state, mountPath: /var/lib/nova-scrub}
                - {name: tmp, mountPath: /tmp} # It needs about 250 bytes for each object, and 300 for each append that waits for a rewrite.
          volumes:
            - {name: tmp, emptyDir: {}}
            - {name: state, persistentVolumeClaim: {claimName: nova-scrub}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: nova-scrub}
spec:
  accessModes: [ReadWriteOnce]
  resources: {requests: {storage: 1Gi}}
