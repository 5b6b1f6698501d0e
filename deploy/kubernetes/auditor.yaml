# The auditors of a fleet. Each is named after its pod, and continues the audit log of that name.
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: nova-auditor}
spec:
  replicas: 2
  serviceName: nova-auditor
  podManagementPolicy: Parallel
  selector: {matchLabels: {app: nova-auditor}}
  template:
    metadata: {labels: {app: nova-auditor}}
    spec:
      enableServiceLinks: false # Their variables would begin with NOVA_, like settings.
      serviceAccountName: nova
      securityContext: {runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}}
      terminationGracePeriodSeconds: 30
      topologySpreadConstraints:
        - {maxSkew: 1, topologyKey: kubernetes.io/hostname, whenUnsatisfiable: ScheduleAnyway, labelSelector: {matchLabels: {app: nova-auditor}}}
      containers:
        - name: auditor
          image: nova
          args: [auditor, "--metrics-listen=:7080", --tokens=/etc/nova/tokens] # The tokens guard its console.
          envFrom:
            - configMapRef: {name: nova}
            - secretRef: {name: nova-credentials, optional: true}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          ports:
            - {name: metrics, containerPort: 7080}
          startupProbe: {httpGet: {path: /healthz, port: metrics}, periodSeconds: 2, failureThreshold: 45}
          livenessProbe: {httpGet: {path: /healthz, port: metrics}, timeoutSeconds: 5}
          readinessProbe: {httpGet: {path: /readyz, port: metrics}, periodSeconds: 5, timeoutSeconds: 5}
          resources: {requests: {cpu: 500m, memory: 1Gi, ephemeral-storage: 3Gi}, limits: {memory: 1Gi}}
          volumeMounts:
            - {name: tokens, mountPath: /etc/nova, readOnly: true}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - {name: tokens, secret: {secretName: nova-tokens}}
        - {name: tmp, emptyDir: {}}
