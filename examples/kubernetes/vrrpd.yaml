# A static pod for each control plane node of a kubeadm cluster. Install keepalived.conf first, and then this file as
# /etc/kubernetes/manifests/vrrpd.yaml. See docs/guides/containers-and-clouds.md.
apiVersion: v1
kind: Pod
metadata:
  name: vrrpd
  namespace: kube-system
spec:
  hostNetwork: true
  # Only the API server resolves the class, so the kubelet needs the number too. It orders a graceful node shutdown by it.
  priorityClassName: system-node-critical
  priority: 2000001000
  # vrrpd removes the VIP on SIGTERM. SIGKILL, which follows after this time, would leave the VIP on the node.
  terminationGracePeriodSeconds: 30
  containers:
    - name: vrrpd
      # If the configuration runs scripts, append -shell.
      image: localhost/vrrpd:2.1.0
      # The image is imported on each node. If you push it to a registry, use IfNotPresent.
      imagePullPolicy: Never
      # There are no limits, because CPU throttling delays advertisements, and an OOM kill leaves the VIP on the node.
      resources:
        requests:
          cpu: 100m
          memory: 64Mi
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        seccompProfile:
          type: RuntimeDefault
        capabilities:
          drop: [ALL]
          # IPC_LOCK keeps the code in memory, so that a memory shortage delays no advert.
          # The last three let vrrpd parse network input as an unprivileged user.
          add: [NET_ADMIN, NET_RAW, IPC_LOCK, SETUID, SETGID, KILL]
      # This command also succeeds on a backup, and while the API server is down.
      livenessProbe:
        exec:
          command: [/usr/sbin/vrrpd, --alive]
        periodSeconds: 10
        timeoutSeconds: 10
        failureThreshold: 6
      volumeMounts:
        - {name: configuration, mountPath: /etc/keepalived, readOnly: true}
        - {name: state, mountPath: /var/lib/vrrpd}
        - {name: run, mountPath: /run}
        - {name: tmp, mountPath: /tmp}
  volumes:
    # A mount of only the file would keep the old content after an editor or Ansible has replaced the file.
    - name: configuration
      hostPath: {path: /etc/keepalived, type: Directory}
    # Maintenance mode and the history outlast the pod and a reboot.
    - name: state
      hostPath: {path: /var/lib/vrrpd, type: DirectoryOrCreate}
    # The recovery files outlast a killed container, so that the next one can clean up.
    - name: run
      emptyDir: {medium: Memory}
    - name: tmp
      emptyDir: {medium: Memory}
