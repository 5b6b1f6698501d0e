# A fleet. Set the image and the settings, then: kubectl apply -k deploy/kubernetes (see docs/operations/kubernetes.md).
# Before a new release, scale the servers and auditors to 0: see docs/upgrade.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [init.yaml, star.yaml, auditor.yaml, restore.yaml]
images:
  - {name: nova, newName: registry.example.com/nova, newTag: devel}
configMapGenerator:
  - name: nova
    literals:
      - NOVA_ETCD=http://etcd-0.etcd:2379,http://etcd-1.etcd:2379,http://etcd-2.etcd:2379
      - NOVA_S3_REGION=us-east-1
      - NOVA_STANDARD_BUCKET=nova-standard
      - NOVA_EXPRESS_BUCKET=nova-express
      - NOVA_LOG_FORMAT=json
