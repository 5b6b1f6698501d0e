# The servers of a fleet. Each is named after its pod. etcd keeps rows for every name, so names must be stable.
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: nova-star}
spec:
  replicas: 3
  serviceName: nova
  podManagementPolicy: Parallel
  selector: {matchLabels: {app: nova-star}}
  template:
    metadata: {labels: {app: nova-star}}
    spec:
      enableServiceLinks: false # Their variables would begin with NOVA_, like settings.
      serviceAccountName: nova
      securityContext: {runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}}
      terminationGracePeriodSeconds: 30
      topologySpreadConstraints:
        - {maxSkew: 1, topologyKey: kubernetes.io/hostname, whenUnsatisfiable: ScheduleAnyway, labelSelector: {matchLabels: {app: nova-star}}}
      containers:
        - name: star
          image: nova
          args: [star, "--listen=:7070", "--metrics-listen=:7080", --tokens=/etc/nova/tokens, --slot-puts-per-second=20]
          env:
            - {name: NOVA_TLS_CERT, value: /etc/nova-tls/tls.crt}
            - {name: NOVA_TLS_KEY, value: /etc/nova-tls/tls.key}
            - {name: NOVA_PEER_CA, value: /etc/nova-tls/ca.crt}
            - {name: NOVA_PEER_NAME, value: nova} # a name in the certificate
          envFrom:
            - configMapRef: {name: nova}
            - secretRef: {name: nova-credentials, optional: true}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          ports:
            - {name: clients, containerPort: 7070}
            - {name: metrics, containerPort: 7080}
          startupProbe: {httpGet: {path: /healthz, port: metrics}, periodSeconds: 2, failureThreshold: 45}
          livenessProbe: {httpGet: {path: /healthz, port: metrics}, timeoutSeconds: 5}
          readinessProbe: {httpGet: {path: /readyz, port: metrics}, periodSeconds: 5, timeoutSeconds: 5}
          resources: {requests: {cpu: 500m, memory: 1Gi}, limits: {memory: 1Gi}}
          lifecycle: {preStop: {sleep: {seconds: 5}}} # until the Service has stopped sending clients
          volumeMounts:
            - {name: tokens, mountPath: /etc/nova, readOnly: true}
            - {name: tls, mountPath: /etc/nova-tls, readOnly: true}
      volumes:
        - {name: tokens, secret: {secretName: nova-tokens}}
        - {name: tls, secret: {secretName: nova-tls}}
---
apiVersion: v1
kind: Service
metadata: {name: nova}
spec:
  selector: {app: nova-star}
  ports:
    - {name: clients, port: 7070, targetPort: clients}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: nova-star}
spec:
  maxUnavailable: 1
  selector: {matchLabels: {app: nova-star}}
