# An example app under `proconsul run`, for the servers of proconsul.yaml. docs/containers.md says how to make its Secret.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
spec:
  replicas: 2
  strategy:
    rollingUpdate: { maxUnavailable: 0, maxSurge: 1 }
  # A version that crashes within this time stops the rollout.
  minReadySeconds: 10
  selector:
    matchLabels: { app.kubernetes.io/name: web }
  template:
    metadata:
      labels: { app.kubernetes.io/name: web }
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: web
          # Build ../app, and push it to your own registry. This name leads nowhere.
          image: registry.invalid/web:VERSION
          args:
            - -http-addr=$(SERVERS)
            - -token-file=/run/proconsul/token
            - -name=web
            - -id=$(POD_NAME)
            - -address=$(POD_IP)
            - -port=8080
            - -check=/health
            - --
            - node
            - /app/server.ts
          env:
            # One server holds the instance at a time. The Service `proconsul` would lead each connection to any.
            - name: SERVERS
              value: https://proconsul-0.servers.proconsul.svc:8501,https://proconsul-1.servers.proconsul.svc:8501,https://proconsul-2.servers.proconsul.svc:8501
            - name: CONSUL_CACERT
              value: /run/proconsul/agent-ca.pem
            - name: POD_NAME
              valueFrom:
                fieldRef: { fieldPath: metadata.name }
            - name: POD_IP
              valueFrom:
                fieldRef: { fieldPath: status.podIP }
          # It does not ask the servers, so that their outage leaves the pod ready.
          readinessProbe:
            httpGet: { path: /health, port: 8080 }
            periodSeconds: 2
          resources:
            requests: { cpu: 100m, memory: 256Mi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            # With `subPath`, the pod would never see a rotated token.
            - { name: secret, mountPath: /run/proconsul, readOnly: true }
      volumes:
        - name: secret
          # 288 is the mode 0440.
          secret: { secretName: web, defaultMode: 288 }
