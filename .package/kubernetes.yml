# dbbot with two instances. They share a PostgreSQL server and a Redis that you have. First type `dbbot init` on another machine, and stop dbbot there:
#   dbbot state move --server postgres://…         (a new database on that server)
#   echo 'http: {listen: ":9180"}' >>dbbot.yml     (so that the probes reach it)
#   echo 'redis: {url: "${REDIS_URL}"}' >>dbbot.yml && echo 'redis://…' >credentials/REDIS_URL
#   kubectl create secret generic dbbot --from-file=credentials/     (the folder that `dbbot init` writes)
#   kubectl create configmap dbbot --from-file=dbbot.yml
#   kubectl apply -f .package/kubernetes.yml
apiVersion: apps/v1
kind: Deployment
metadata:
  name: dbbot
  labels: {app.kubernetes.io/name: dbbot}
spec:
  replicas: 2
  strategy: {type: Recreate}  # two versions cannot share the state
  selector: {matchLabels: {app.kubernetes.io/name: dbbot}}
  template:
    metadata: {labels: {app.kubernetes.io/name: dbbot}}
    spec:
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 60
      securityContext: {runAsNonRoot: true, runAsUser: 10001, runAsGroup: 10001, fsGroup: 10001, seccompProfile: {type: RuntimeDefault}}
      containers:
        - name: dbbot
          image: dbbot:latest
          args: [serve, --config, /etc/dbbot/dbbot.yml]
          env:
            - {name: CREDENTIALS_DIRECTORY, value: /run/secrets/dbbot}
          ports: [{name: http, containerPort: 9180}]
          livenessProbe: {httpGet: {path: /healthz, port: http}, periodSeconds: 20}
          readinessProbe: {httpGet: {path: /readyz, port: http}, periodSeconds: 10, timeoutSeconds: 5}
          resources: {requests: {cpu: 50m, memory: 128Mi}, limits: {memory: 1Gi}}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: config, mountPath: /etc/dbbot, readOnly: true}
            - {name: secrets, mountPath: /run/secrets/dbbot, readOnly: true}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - {name: config, configMap: {name: dbbot}}
        - {name: secrets, secret: {secretName: dbbot, defaultMode: 288}}  # 0440
        - {name: tmp, emptyDir: {}}  # dbbot checks the node's free space, and cannot see a sizeLimit
