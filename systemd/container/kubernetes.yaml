# SPDX-License-Identifier: Apache-2.0
# An app with Holdfast as a sidecar. The app connects to /run/holdfast/holdfast.sock.
apiVersion: apps/v1
kind: Deployment
metadata: {name: shop}
spec:
  replicas: 3
  selector: {matchLabels: {app: shop}}
  template:
    metadata: {labels: {app: shop}}
    spec:
      # Neither container needs environment variables for other services.
      enableServiceLinks: false
      # Lets Holdfast release a process's locks as soon as the process exits.
      shareProcessNamespace: true
      # This group grants access to the socket.
      securityContext: {supplementalGroups: [2001], fsGroup: 2001}
      initContainers:
        # A native sidecar: it starts before the app and stops after it.
        - name: holdfast
          image: holdfast:2.0.0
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
          # Both probes pass without a master, because a restart would not help. The first delays the app until the
          # socket exists. There is no readinessProbe on /readyz: a Redis outage would fail it on every pod.
          startupProbe: {exec: {command: [holdfast, ping, --live]}, periodSeconds: 1, timeoutSeconds: 5, failureThreshold: 30}
          livenessProbe: {httpGet: {scheme: HTTPS, port: metrics, path: /livez}, periodSeconds: 10, timeoutSeconds: 5}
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
          # The app can connect through a read-only mount, but cannot remove the socket.
          volumeMounts: [{name: socket, mountPath: /run/holdfast, readOnly: true}]
      volumes:
        # Not "medium: Memory", which Podman does not share between containers.
        - {name: socket, emptyDir: {sizeLimit: 1Mi}}
        - {name: state, emptyDir: {sizeLimit: 32Mi}}
        # kubectl create secret generic redis --from-file=redis-password
        - {name: secrets, secret: {secretName: redis, defaultMode: 0440}}
        # kubectl create secret generic holdfast-metrics --from-file=password --from-file=tls.crt --from-file=tls.key
        - {name: metrics, secret: {secretName: holdfast-metrics, defaultMode: 0440}}
