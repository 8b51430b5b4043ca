# SPDX-License-Identifier: Apache-2.0
# A pod with Holdfast beside its app. The app finds its Redis at /run/holdfast/holdfast.sock.
apiVersion: apps/v1
kind: Deployment
metadata: {name: shop}
spec:
  replicas: 3
  selector: {matchLabels: {app: shop}}
  template:
    metadata: {labels: {app: shop}}
    spec:
      # Variables about other services are nothing that the app or Holdfast needs.
      enableServiceLinks: false
      # Holdfast sees the app's processes: the end of one frees its locks at once.
      shareProcessNamespace: true
      # Who is in this group may connect.
      securityContext: {supplementalGroups: [2001], fsGroup: 2001}
      initContainers:
        # An init container that stays: it is there before the app starts, and until the app has ended.
        - name: holdfast
          image: holdfast:0.1.0
          restartPolicy: Always
          env:
            - {name: HOLDFAST_SENTINEL_ADDRESSES, value: "sentinel-0.sentinel:26379,sentinel-1.sentinel:26379,sentinel-2.sentinel:26379"}
            - {name: HOLDFAST_SENTINEL_MASTER, value: mymaster}
            - {name: HOLDFAST_REDIS_PASSWORD_FILE, value: /run/secrets/holdfast/redis-password}
            # Prometheus connects to the pod's address, which requires a password and TLS.
            - {name: HOLDFAST_METRICS_LISTEN, value: "0.0.0.0:9736"}
            - {name: HOLDFAST_METRICS_PASSWORD_FILE, value: /run/secrets/metrics/password}
            - {name: HOLDFAST_METRICS_CERTIFICATE_FILE, value: /run/secrets/metrics/tls.crt}
            - {name: HOLDFAST_METRICS_KEY_FILE, value: /run/secrets/metrics/tls.key}
            - {name: HOLDFAST_LOG_FORMAT, value: json}
          ports: [{name: metrics, containerPort: 9736}]
          # It answers as soon as its socket is served, with or without a master.
          startupProbe: {exec: {command: [holdfast, ping, --live]}, periodSeconds: 1, timeoutSeconds: 5, failureThreshold: 30}
          livenessProbe: {exec: {command: [holdfast, ping, --live]}, periodSeconds: 10, timeoutSeconds: 5}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          resources: {requests: {cpu: 50m, memory: 64Mi}, limits: {memory: 512Mi}}
          volumeMounts:
            - {name: socket, mountPath: /run/holdfast}
            - {name: state, mountPath: /var/lib/holdfast}
            - {name: secrets, mountPath: /run/secrets/holdfast, readOnly: true}
            - {name: metrics, mountPath: /run/secrets/metrics, readOnly: true}
      containers:
        - name: app
          image: your-app
          volumeMounts: [{name: socket, mountPath: /run/holdfast}]
      volumes:
        - {name: socket, emptyDir: {medium: Memory, sizeLimit: 1Mi}}
        - {name: state, emptyDir: {sizeLimit: 32Mi}}
        - {name: secrets, secret: {secretName: redis, defaultMode: 0440}}
        # kubectl create secret generic holdfast-metrics --from-file=password --from-file=tls.crt --from-file=tls.key
        - {name: metrics, secret: {secretName: holdfast-metrics, defaultMode: 0440}}
