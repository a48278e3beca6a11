# Three agents of Quorate on Kubernetes. docs/guides/containers.md says how to start them.
apiVersion: v1
kind: Service
metadata:
  name: quorate
spec:
  clusterIP: None
  # Agents have to find each other before they are ready.
  publishNotReadyAddresses: true
  selector:
    app: quorate
  ports:
    - port: 7400
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: quorate
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app: quorate
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: quorate
spec:
  serviceName: quorate
  replicas: 3
  # One agent alone is never ready, so the others must not wait for it.
  podManagementPolicy: Parallel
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
        runAsGroup: 1000
        fsGroup: 1000
        # Leaves the modes of the keys alone.
        fsGroupChangePolicy: OnRootMismatch
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          # With three nodes or more, use DoNotSchedule: two agents on one node lose the quorum with it.
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app: quorate
      initContainers:
        # Waits until you have moved the agent's data folder here. An empty volume never becomes an agent by itself.
        - name: folder
          image: registry.example.com/quorate:0.1.0
          securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] } }
          command: [sh, -c, "until [ -e /data/agent ]; do sleep 1; done"]
          volumeMounts:
            - name: data
              mountPath: /data
      containers:
        - name: agent
          image: registry.example.com/quorate:0.1.0
          securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] } }
          args: [agent, --data, /data/agent, --listen, "0.0.0.0:7400"]
          env:
            - { name: QUORATE_DATA, value: /data/agent }
          ports:
            - containerPort: 7400
          # Succeeds if this agent knows a leader and has caught up with it. Without `pin`, the leader would answer for it.
          readinessProbe:
            exec:
              command:
                - node
                - --input-type=module
                - --eval
                - |
                  import { connect } from "quorate";
                  try {
                    const agents = await connect({ pin: true });
                    await agents.group().ready();
                    await agents.close();
                  } catch (error) {
                    console.error(error.message);
                    process.exit(1);
                  }
            periodSeconds: 10
            timeoutSeconds: 10
          resources:
            requests:
              cpu: 250m
              memory: 256Mi
          volumeMounts:
            - name: data
              mountPath: /data
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 10Gi
