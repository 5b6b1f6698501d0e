# One nova serve with a volume. Set the image, the bucket and its region, then: kubectl apply -f (see docs/operations/kubernetes.md).
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: nova-serve}
spec:
  replicas: 1 # A second one would have an empty volume, and refuse to start.
  # Without this policy, a corrected setting never reaches a pod that is not ready. If it still does not, as on early Kubernetes 1.35, delete the pod.
  podManagementPolicy: Parallel
  serviceName: nova-serve
  selector: {matchLabels: {app: nova-serve}}
  template:
    metadata: {labels: {app: nova-serve}}
    spec:
      serviceAccountName: nova-serve
      enableServiceLinks: false # Their variables would begin with NOVA_, like settings.
      securityContext:
        runAsNonRoot: true
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
        seLinuxOptions: {level: "s0:c707,c708"} # A fixed label lets another pod, such as a check or a copy, share the volume.
      terminationGracePeriodSeconds: 30
      containers:
        - name: serve
          image: registry.example.com/nova:devel
          args: [serve, --data=/var/lib/nova, "--listen=:7070", "--metrics-listen=:7080", --tokens=/etc/nova/tokens]
          env:
            - {name: NOVA_TLS_CERT, value: /etc/nova-tls/tls.crt}
            - {name: NOVA_TLS_KEY, value: /etc/nova-tls/tls.key}
            - {name: NOVA_BUCKET, value: my-streams}
            - {name: AWS_REGION, value: us-east-1}
            - {name: NOVA_LOG_FORMAT, value: json}
          envFrom:
            - secretRef: {name: nova-credentials, optional: true}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          ports:
            - {name: clients, containerPort: 7070}
            - {name: metrics, containerPort: 7080}
          startupProbe: {httpGet: {path: /healthz, port: metrics}, periodSeconds: 2, failureThreshold: 45}
          livenessProbe: {httpGet: {path: /healthz, port: metrics}, timeoutSeconds: 5}
          readinessProbe: {httpGet: {path: /readyz, port: metrics}, periodSeconds: 2, timeoutSeconds: 5}
          resources: {requests: {cpu: 500m, memory: 1Gi}, limits: {memory: 2Gi}}
          volumeMounts:
            - {name: data, mountPath: /var/lib/nova}
            - {name: tokens, mountPath: /etc/nova, readOnly: true}
            - {name: tls, mountPath: /etc/nova-tls, readOnly: true}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - {name: tokens, secret: {secretName: nova-tokens}}
        - {name: tls, secret: {secretName: nova-tls}}
        - {name: tmp, emptyDir: {}}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 8Gi}}}
---
apiVersion: v1
kind: Service
metadata: {name: nova-serve}
spec:
  selector: {app: nova-serve}
  ports:
    - {name: clients, port: 7070, targetPort: clients}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: nova-serve
  # annotations: {eks.amazonaws.com/role-arn: "arn:aws:iam::111122223333:role/nova"} # instead of nova-credentials
automountServiceAccountToken: false
