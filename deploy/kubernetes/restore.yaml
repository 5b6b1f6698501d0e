# Restores a fleet's metastore, and never runs by itself. After etcd is lost: kubectl create job nova-restore --from=cronjob/nova-restore
apiVersion: batch/v1
kind: CronJob
metadata: {name: nova-restore}
spec:
  suspend: true
  schedule: "0 0 31 2 *"
  jobTemplate:
    spec:
      backoffLimit: 0
      template:
        spec:
          enableServiceLinks: false # Their variables would begin with NOVA_, like settings.
          serviceAccountName: nova
          securityContext: {runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}}
          restartPolicy: Never
          containers:
            - name: restore
              image: nova
              args: [restore]
              envFrom:
                - configMapRef: {name: nova}
                - secretRef: {name: nova-credentials, optional: true}
              securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
