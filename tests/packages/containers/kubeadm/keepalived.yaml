# A site's pod for keepalived, with the capabilities and mounts of kubeadm's "High Availability Considerations".
apiVersion: v1
kind: Pod
metadata:
  name: keepalived
  namespace: kube-system
spec:
  hostNetwork: true
  containers:
    - name: keepalived
      image: localhost/keepalived:2
      securityContext:
        capabilities:
          add: [NET_ADMIN, NET_BROADCAST, NET_RAW]
      volumeMounts:
        - {name: config, mountPath: /usr/local/etc/keepalived/keepalived.conf}
        - {name: check, mountPath: /etc/keepalived/check_apiserver.sh}
  volumes:
    - name: config
      hostPath: {path: /etc/keepalived/keepalived.conf}
    - name: check
      hostPath: {path: /etc/keepalived/check_apiserver.sh}
