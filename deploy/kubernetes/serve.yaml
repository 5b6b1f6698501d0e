# nova serve, instead of a fleet. Set the image, the bucket and its region, also of the scrub, then: kubectl apply -f (see docs/operations/kubernetes.md).
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: nova-serve}
spec:
  replicas: 1 # A second one would have an empty volume, and refuse to start.
  # Otherwise a corrected setting never reaches a pod that is not ready. If it still does not, as on early Kubernetes 1.35, delete the pod.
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
        seLinuxOptions: {level: "s0:c707,c708"} # The scrub has the same: another label would take the volume away.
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
---
# A weekly scrub. It reaches the server through a socket in the server's volume, and so runs on its node.
apiVersion: batch/v1
kind: CronJob
metadata: {name: nova-serve-scrub}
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
          serviceAccountName: nova-serve
          enableServiceLinks: false
          securityContext: {runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}, seLinuxOptions: {level: "s0:c707,c708"}}
          restartPolicy: Never
          affinity:
            podAffinity:
              requiredDuringSchedulingIgnoredDuringExecution:
                - {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: nova-serve}}}
          containers:
            - name: scrub
              image: registry.example.com/nova:devel
              args: [verify, --data=/var/lib/nova, --report, --rate-mib=32, --resume=/var/lib/nova/scrub-position, --progress=10m]
              env:
                - {name: AWS_REGION, value: us-east-1}
              envFrom:
                - secretRef: {name: nova-credentials, optional: true}
              securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
              resources: {requests: {cpu: 250m, memory: 512Mi, ephemeral-storage: 4Gi}, limits: {memory: 512Mi}}
              volumeMounts:
                - {name: data, mountPath: /var/lib/nova}
                - {name: tmp, mountPath: /tmp}
          volumes:
            - {name: data, persistentVolumeClaim: {claimName: data-nova-serve-0}}
            - {name: tmp, emptyDir: {}}
