# Two servers on your PostgreSQL. Set the image, the bucket and its region, then: kubectl apply -f (see docs/operations/kubernetes.md).
apiVersion: apps/v1
kind: Deployment
metadata: {name: nova-servers}
spec:
  replicas: 2 # Pods are replaced one at a time. Before a new release, scale to 0: see docs/upgrade.md.
  selector: {matchLabels: {app: nova-servers}}
  template:
    metadata: {labels: {app: nova-servers}}
    spec:
      serviceAccountName: nova-servers
      enableServiceLinks: false # Their variables would begin with NOVA_, like settings.
      securityContext: {runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}}
      terminationGracePeriodSeconds: 35
      topologySpreadConstraints:
        - {maxSkew: 1, topologyKey: kubernetes.io/hostname, whenUnsatisfiable: ScheduleAnyway, labelSelector: {matchLabels: {app: nova-servers}}}
      containers:
        - name: serve
          image: registry.example.com/nova:devel
          args: [serve, --restore, "--listen=:7070", "--metrics-listen=:7080", --tokens=/etc/nova/tokens, --staging-dir=/tmp, --staging-mib=2048]
          env:
            - {name: NOVA_TLS_CERT, value: /etc/nova-tls/tls.crt}
            - {name: NOVA_TLS_KEY, value: /etc/nova-tls/tls.key}
            - {name: NOVA_PEER_CA, value: /etc/nova-tls/ca.crt}
            - {name: NOVA_PEER_NAME, value: nova-servers} # a name in the certificate
            - {name: NOVA_POSTGRES, valueFrom: {secretKeyRef: {name: nova-postgres, key: url}}}
            - {name: PGPASSFILE, value: /etc/nova-postgres/pgpass} # Read for each connection, unless the URL has a password.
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
          resources: {requests: {cpu: 500m, memory: 1Gi, ephemeral-storage: 3Gi}, limits: {memory: 2Gi}}
          lifecycle: {preStop: {sleep: {seconds: 5}}} # until the Service has stopped sending clients
          volumeMounts:
            - {name: tokens, mountPath: /etc/nova, readOnly: true}
            - {name: tls, mountPath: /etc/nova-tls, readOnly: true}
            - {name: postgres, mountPath: /etc/nova-postgres, readOnly: true} # With subPath, a new password would not arrive.
            - {name: tmp, mountPath: /tmp}
      volumes:
        - {name: tokens, secret: {secretName: nova-tokens}}
        - {name: tls, secret: {secretName: nova-tls}}
        - {name: postgres, secret: {secretName: nova-postgres}}
        - {name: tmp, emptyDir: {}}
---
apiVersion: v1
kind: Service
metadata: {name: nova-servers}
spec:
  selector: {app: nova-servers}
  ports:
    - {name: clients, port: 7070, targetPort: clients}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: nova-servers
  # annotations: {eks.amazonaws.com/role-arn: "arn:aws:iam::111122223333:role/nova"} # instead of nova-credentials
automountServiceAccountToken: false
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: nova-servers}
spec:
  maxUnavailable: 1
  selector: {matchLabels: {app: nova-servers}}
