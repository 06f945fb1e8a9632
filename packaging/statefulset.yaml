# Three members with mutual TLS. Set the image, create the secret kvorum-tls, then:
#   kubectl apply -n NAMESPACE -f packaging/statefulset.yaml
# docs/kubernetes.md#as-a-statefulset explains the certificate.
apiVersion: v1
kind: Service
metadata:
  name: kvorum
spec:
  clusterIP: None
  # No member is ready before it has reached the others by these names.
  publishNotReadyAddresses: true
  selector: { app.kubernetes.io/name: kvorum }
  ports:
    - { name: client, port: 2379 }
    - { name: peer, port: 2380 }
    - { name: metrics, port: 2381 }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: kvorum
spec:
  # A drain must leave a quorum.
  maxUnavailable: 1
  selector:
    matchLabels: { app.kubernetes.io/name: kvorum }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: kvorum
spec:
  serviceName: kvorum
  # A further pod joins by itself, if the certificate has its name. Before you lower this, run
  # `kvorumctl member remove POD` for each pod that goes, and afterwards delete its volume claim.
  replicas: 3
  # No cluster is founded before all pods in KVORUM_JOIN have run for about 35 seconds.
  podManagementPolicy: Parallel
  selector:
    matchLabels: { app.kubernetes.io/name: kvorum }
  template:
    metadata:
      labels: { app.kubernetes.io/name: kvorum }
    spec:
      automountServiceAccountToken: false
      # A service named etcd would add variables that look like flags.
      enableServiceLinks: false
      # A graceful stop takes at most 23 seconds.
      terminationGracePeriodSeconds: 30
      securityContext:
        runAsNonRoot: true
        fsGroup: 2379
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      affinity:
        podAntiAffinity:
          # One member a node. Remove this for a test cluster with fewer than three nodes.
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: { app.kubernetes.io/name: kvorum }
      containers:
        - name: kvorum
          image: registry.example.com/kvorum:0.8.0
          env:
            - name: ETCD_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: NAMESPACE
              valueFrom: { fieldRef: { fieldPath: metadata.namespace } }
            - { name: DOMAIN, value: "kvorum.$(NAMESPACE).svc" }
            - { name: ETCD_ADVERTISE_CLIENT_URLS, value: "https://$(ETCD_NAME).$(DOMAIN):2379" }
            - { name: ETCD_INITIAL_ADVERTISE_PEER_URLS, value: "https://$(ETCD_NAME).$(DOMAIN):2380" }
            # A pod with an empty volume joins these, takes its former place, or founds the cluster.
            - name: KVORUM_JOIN
              value: https://kvorum-0.$(DOMAIN):2380,https://kvorum-1.$(DOMAIN):2380,https://kvorum-2.$(DOMAIN):2380
            # Add this once the cluster runs. Pods that have lost their volumes then never found an empty one.
            # - { name: ETCD_INITIAL_CLUSTER_STATE, value: existing }
            # Drops the oldest revisions before the store fills up.
            - { name: ETCD_AUTO_COMPACTION_MODE, value: space }
            # The kubelet has no client certificate. This port serves only probes and metrics.
            - { name: ETCD_LISTEN_METRICS_URLS, value: "http://0.0.0.0:2381" }
            # Clients and peers must present a certificate from the CA in ca.crt.
            - { name: ETCD_CERT_FILE, value: /etc/kvorum/tls/tls.crt }
            - { name: ETCD_KEY_FILE, value: /etc/kvorum/tls/tls.key }
            - { name: ETCD_TRUSTED_CA_FILE, value: /etc/kvorum/tls/ca.crt }
            - { name: ETCD_CLIENT_CERT_AUTH, value: "true" }
            - { name: ETCD_PEER_CERT_FILE, value: /etc/kvorum/tls/tls.crt }
            - { name: ETCD_PEER_KEY_FILE, value: /etc/kvorum/tls/tls.key }
            - { name: ETCD_PEER_TRUSTED_CA_FILE, value: /etc/kvorum/tls/ca.crt }
            - { name: ETCD_PEER_CLIENT_CERT_AUTH, value: "true" }
            # Otherwise a client's certificate would pass as a member's.
            - { name: ETCD_PEER_CERT_ALLOWED_CN, value: kvorum }
          ports:
            - { name: client, containerPort: 2379 }
            - { name: peer, containerPort: 2380 }
            - { name: metrics, containerPort: 2381 }
          # Ten minutes, for a WAL replay or the conversion to another engine.
          startupProbe:
            httpGet: { path: /livez, port: metrics }
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 120
          # /livez needs no quorum: restarting a member would not restore one.
          livenessProbe:
            httpGet: { path: /livez, port: metrics }
            timeoutSeconds: 15
            failureThreshold: 8
          readinessProbe:
            httpGet: { path: /readyz, port: metrics }
            periodSeconds: 5
            timeoutSeconds: 5
          # See docs/operations/sizing.md.
          resources:
            requests: { cpu: 500m, memory: 1Gi }
            limits: { memory: 1Gi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /var/lib/kvorum }
            - { name: tls, mountPath: /etc/kvorum/tls, readOnly: true }
      volumes:
        - name: tls
          secret: { secretName: kvorum-tls, defaultMode: 0440 }
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        # For the default quota of 2 GiB, a second copy during a defragmentation, and the WAL.
        resources:
          requests: { storage: 10Gi }
