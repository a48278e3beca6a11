# Two replicas of Quorate without volumes of their own: the data is in Postgres or etcd (docs/database.md). Not run on a cluster.
# kubectl create secret generic quorate --from-literal=url=postgres://… --from-file=agent_1.pem
apiVersion: v1
kind: Service
metadata:
  name: quorate
spec:
  selector:
    app: quorate
  ports:
    - port: 7400
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: quorate
spec:
  replicas: 2
  selector:
    matchLabels:
      app: quorate
  template:
    metadata:
      labels:
        app: quorate
    spec:
      securityContext:
        runAsNonRoot: true
        seccompProfile: { type: RuntimeDefault }
        runAsUser: 1000
        fsGroup: 1000
      containers:
        - name: replica
          image: registry.example.com/quorate:0.1.0
          securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] } }
          # With IPv6: "[::]:7400" and "[$(POD_IP)]:7400".
          args: [agent, --keys, /keys/agent_1.pem, --listen, "0.0.0.0:7400", --advertise, "$(POD_IP):7400"]
          env:
            - name: QUORATE_DATA
              valueFrom:
                secretKeyRef: { name: quorate, key: url }
            - name: POD_IP
              valueFrom:
                fieldRef: { fieldPath: status.podIP }
          # A standby passes connections on, so it is ready as well.
          readinessProbe:
            tcpSocket: { port: 7400 }
          volumeMounts:
            - { name: keys, mountPath: /keys, readOnly: true }
      volumes:
        - name: keys
          secret:
            secretName: quorate
            defaultMode: 0440
            items: [{ key: agent_1.pem, path: agent_1.pem }]
