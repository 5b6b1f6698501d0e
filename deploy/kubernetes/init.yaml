# Creates the cluster of a fleet. Its servers and auditors restart until this job has run. Running it again changes nothing.
apiVersion: batch/v1
kind: Job
metadata: {name: nova-init}
spec:
  ttlSecondsAfterFinished: 300
  template:
    spec:
      enableServiceLinks: false # Their variables would begin with NOVA_, like settings.
      serviceAccountName: nova
      securityContext: {runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}}
      restartPolicy: OnFailure
      containers:
        - name: init
          image: nova
          args: [init, --name=prod]
          envFrom:
            - configMapRef: {name: nova}
            - secretRef: {name: nova-credentials, optional: true}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
---
# Bind the role for S3 to this account.
apiVersion: v1
kind: ServiceAccount
metadata: {name: nova}
automountServiceAccountToken: false
