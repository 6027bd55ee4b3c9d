apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
containerRuntimeEndpoint: unix:///run/containerd/containerd.sock
authentication: { anonymous: { enabled: true }, webhook: { enabled: false } }
authorization: { mode: AlwaysAllow }
address: 10.0.0.1
clusterDNS: [10.0.0.1]
clusterDomain: cluster.local
resolvConf: ''
cgroupDriver: cgroupfs
failCgroupV1: false
failSwapOn: false
makeIPTablesUtilChains: false
volumePluginDir: /run/volume-plugins
# kubelet changes no kernel setting, and asks for no higher limits than it has.
protectKernelDefaults: true
oomScoreAdj: 0
maxOpenFiles: 4096
# The disk and the memory are the host's, so their use evicts no pod and removes no image.
evictionHard: { memory.available: 0%, nodefs.available: 0%, imagefs.available: 0% }
imageGCHighThresholdPercent: 100
localStorageCapacityIsolation: false
