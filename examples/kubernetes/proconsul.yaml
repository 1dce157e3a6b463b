# Three servers with ACLs, gossip encryption and mutual TLS. See docs/containers.md. Set `image`, and run this here:
#
#   proconsul secrets create secrets
#   kubectl apply -f proconsul.yaml
#   kubectl -n proconsul create secret generic proconsul-server --from-file=secrets/server.env
apiVersion: v1
kind: Namespace
metadata:
  name: proconsul
  labels:
    pod-security.kubernetes.io/enforce: restricted
    pod-security.kubernetes.io/warn: restricted
---
# The servers find each other by this name. None is ready before they have, so it must list the unready ones too.
apiVersion: v1
kind: Service
metadata:
  name: servers
  namespace: proconsul
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app.kubernetes.io/name: proconsul }
  ports:
    - { name: https, port: 8501 }
---
# For apps: https://proconsul.proconsul.svc:8501 leads to a server that is ready.
apiVersion: v1
kind: Service
metadata:
  name: proconsul
  namespace: proconsul
spec:
  selector: { app.kubernetes.io/name: proconsul }
  ports:
    - { name: https, port: 8501 }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: proconsul
  namespace: proconsul
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app.kubernetes.io/name: proconsul }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: proconsul
  namespace: proconsul
spec:
  # Keep -bootstrap-expect equal to this.
  replicas: 3
  serviceName: servers
  # One server alone never gets ready, so the others must not wait for it.
  podManagementPolicy: Parallel
  selector:
    matchLabels: { app.kubernetes.io/name: proconsul }
  template:
    metadata:
      labels: { app.kubernetes.io/name: proconsul }
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      # Covers shutdown_delay, the transfer of leadership and the last requests.
      terminationGracePeriodSeconds: 60
      securityContext:
        runAsNonRoot: true
        runAsUser: 8500
        runAsGroup: 8500
        fsGroup: 8500
        # Otherwise every start would open the keys in the data directory to the group.
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      affinity:
        podAntiAffinity:
          # Only preferred, so that a cluster of one node can try this file.
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: { app.kubernetes.io/name: proconsul }
      containers:
        - name: proconsul
          # Build the image, and push it to your own registry. This name leads nowhere.
          image: registry.invalid/proconsul:VERSION
          args:
            - agent
            - -server
            - -ui
            - -bootstrap-expect=3
            - -retry-join=servers.proconsul.svc
            - -bind=$(POD_IP)
          env:
            - name: POD_IP
              valueFrom:
                fieldRef: { fieldPath: status.podIP }
            - name: PROCONSUL_SECRET_FILE
              value: /run/proconsul/server.env
            # The names are those that apps call. The delay lets the Service drop a server before it closes its ports.
            - name: CONSUL_LOCAL_CONFIG
              value: |
                {
                  "retry_interval": "3s",
                  "performance": { "shutdown_delay": "5s" },
                  "tls": {
                    "server_dns_names": [
                      "proconsul.proconsul.svc",
                      "proconsul.proconsul.svc.cluster.local",
                      "*.servers.proconsul.svc",
                      "*.servers.proconsul.svc.cluster.local"
                    ]
                  }
                }
          ports:
            - { name: https, containerPort: 8501 }
          # These two ask only for an open port, so that a server is not restarted while it waits for the others.
          startupProbe:
            tcpSocket: { port: 8501 }
            periodSeconds: 2
            failureThreshold: 300
          livenessProbe:
            tcpSocket: { port: 8501 }
            periodSeconds: 10
            failureThreshold: 6
          # A rollout or a drain stops the next server once this one is ready. So it must have caught up, and have a vote.
          readinessProbe:
            exec:
              command:
                - sh
                - -ec
                - |
                  curl -fsS http://127.0.0.1:8500/v1/status/ready
                  curl -fsS http://127.0.0.1:8500/v1/status/peers | grep -qwF "$POD_IP"
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 2
          resources:
            requests: { cpu: 250m, memory: 512Mi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /var/lib/proconsul }
            - { name: secret, mountPath: /run/proconsul, readOnly: true }
      volumes:
        - name: secret
          # 288 is the mode 0440.
          secret: { secretName: proconsul-server, defaultMode: 288 }
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 10Gi }
