# nova serve without a volume: each new pod restores the metastore from the bucket, in seconds.
# Set the image, the bucket and its region, then: kubectl apply -f (see docs/operations/kubernetes.md).
apiVersion: apps/v1
kind: Deployment
metadata: {name: nova-serve}
spec:
  replicas: 1 # Of several, the one that started last would serve, and the others stay unready.
  # The old pod goes first, so a rollback starts a new one instead of keeping one that was replaced.
  # Recreate would wait for ever for the pod of a dead node.
  strategy: {type: RollingUpdate, rollingUpdate: {maxSurge: 0, maxUnavailable: 1}}
  selector: {matchLabels: {app: nova-serve}}
  template:
    metadata: {labels: {app: nova-serve}}
    spec:
      serviceAccountName: nova-serve
      enableServiceLinks: false # Their variables would begin with NOVA_, like settings.
      securityContext: {runAsNonRoot: true, fsGroup: 65532, seccompProfile: {type: RuntimeDefault}}
      terminationGracePeriodSeconds: 30
      tolerations: # The pod of a silent node is replaced after 10 seconds instead of 300. It may safely go on running.
        - {key: node.kubernetes.io/unreachable, operator: Exists, effect: NoExecute, tolerationSeconds: 10}
        - {key: node.kubernetes.io/not-ready, operator: Exists, effect: NoExecute, tolerationSeconds: 10}
      containers:
        - name: serve
          image: registry.example.com/nova:devel
          args: [serve, --take-over, --data=/var/lib/nova, "--listen=:7070", "--metrics-listen=:7080", --tokens=/etc/nova/tokens]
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
          startupProbe: {httpGet: {path: /healthz, port: metrics}, periodSeconds: 1, failureThreshold: 90}
          livenessProbe: {httpGet: {path: /healthz, port: metrics}, timeoutSeconds: 5}
          readinessProbe: {httpGet: {path: /readyz, port: metrics}, periodSeconds: 1, timeoutSeconds: 5}
          resources: {requests: {cpu: "1", memory: 1Gi, ephemeral-storage: 8Gi}, limits: {memory: 2Gi}}
          volumeMounts:
            - {name: data, mountPath: /var/lib/nova}
            - {name: tokens, mountPath: /etc/nova, readOnly: true}
            - {name: tls, mountPath: /etc/nova-tls, readOnly: true}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - {name: data, emptyDir: {}}
        - {name: tokens, secret: {secretName: nova-tokens}}
        - {name: tls, secret: {secretName: nova-tls}}
        - {name: tmp, emptyDir: {}}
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
