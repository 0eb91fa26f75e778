# SPDX-License-Identifier: Apache-2.0
# Nodes without volumes, which keep all their data in PostgreSQL; see docs/containers.md.
# First push the image to your registry, name it below, and make the two Secrets:
#
#   kubectl create secret generic hardtack --from-literal=cookie="$(hardtack cookie)"
#   kubectl create secret generic hardtack-postgres --from-env-file=postgres.env
apiVersion: v1
kind: Service
metadata:
  name: hardtack
spec:
  clusterIP: None  # the name stands for the addresses of all pods
  publishNotReadyAddresses: true  # also of those that are just starting
  selector:
    app: hardtack
  ports:
    - name: hardtack
      port: 4697
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: hardtack
data:
  hardtack.conf: |
    [node]
    name = node
    port = 4697
    # The service knows all nodes.
    transitive = no

    [security]
    cookie_env = HARDTACK_COOKIE

    [peer all]
    address = hardtack:4697

    # For the probes below.
    [gateway]
    port = 8080

    [kv]
    postgres = main

    # The Secret hardtack-postgres names the database by libpq's variables.
    [postgres main]
    password_env = PGPASSWORD
    # List all your types of entities.
    #types = order, cart

    # Your code, so that its crash does not end the pod; see docs/bugs.md.  At
    # the container's limit, Kubernetes may kill all its processes.  So the limit
    # must hold the node and twice this memory, for an upgrade.
    #[subprocess shop]
    #plugin = /usr/lib/shop/shop.so
    #memory = 128MiB
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: hardtack
spec:
  replicas: 3  # Any number from 1 to 50 will do.
  strategy:
    rollingUpdate:
      maxSurge: 1
      maxUnavailable: 0
  selector:
    matchLabels:
      app: hardtack
  template:
    metadata:
      labels:
        app: hardtack
    spec:
      terminationGracePeriodSeconds: 40  # more than `drain`
      automountServiceAccountToken: false
      # This and the container's context meet the Pod Security level "restricted".
      securityContext:
        runAsNonRoot: true
        runAsUser: 4697
        runAsGroup: 4697
        fsGroup: 4697
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: hardtack
          image: hardtack
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          # A node fits its threads to a CPU limit.
          resources:
            requests:
              cpu: 500m
              memory: 512Mi
            limits:
              cpu: "2"
              memory: 512Mi
          env:
            - name: HARDTACK_COOKIE
              valueFrom:
                secretKeyRef:
                  name: hardtack
                  key: cookie
          envFrom:
            - secretRef:
                name: hardtack-postgres
          ports:
            - containerPort: 4697
            - containerPort: 8080
          readinessProbe:
            httpGet:
              path: /readyz
              port: 8080
          livenessProbe:
            httpGet:
              path: /healthz
              port: 8080
          volumeMounts:
            - name: config
              mountPath: /etc/hardtack
            - name: run
              mountPath: /run/hardtack
      volumes:
        - name: config
          configMap:
            name: hardtack
        - name: run
          emptyDir:
            medium: Memory
---
# Maintenance stops one pod at a time, so that the others can take over its entities.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: hardtack
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app: hardtack
