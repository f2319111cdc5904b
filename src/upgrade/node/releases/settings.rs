//! Settings with which the components of each minor version of Kubernetes do not start.
//!
//! Source: the flags, feature gates and admission plugins that Kubernetes' own sources define in 1.20 and from 1.23 on,
//! compared with each other. Those listed for 1.23 may be missing in 1.21 or 1.22 already, and locked feature gates are complete
//! from 1.31 on. `tests/releases` compares the API versions, and the feature gates from 1.33 on, with a checkout of Kubernetes.

/// Names that a minor version no longer accepts, separated by spaces.
pub struct Refused {
    pub minor: u32,
    /// Flags of the kubelet.
    pub kubelet: &'static str,
    /// Flags of the components of the control plane.
    pub apiserver: &'static str,
    pub controller_manager: &'static str,
    pub scheduler: &'static str,
    /// Feature gates, of all components.
    pub gates: &'static str,
    /// Feature gates that are still known, but can only be true.
    pub gates_on: &'static str,
    /// Feature gates that are still known, but can only be false.
    pub gates_off: &'static str,
    /// Admission plugins.
    pub plugins: &'static str,
    /// API versions that `--runtime-config` cannot name.
    pub api_versions: &'static str,
}

const NONE: Refused = Refused {
    minor: 0,
    kubelet: "",
    apiserver: "",
    controller_manager: "",
    scheduler: "",
    gates: "",
    gates_on: "",
    gates_off: "",
    plugins: "",
    api_versions: "",
};

pub const REFUSED: &[Refused] = &[
    Refused { minor: 21, api_versions: "batch/v2alpha1 discovery.k8s.io/v1alpha1", ..NONE },
    Refused { minor: 22, ..NONE },
    Refused {
        minor: 23,
        kubelet: "chaos-chance enable-cadvisor-json-endpoints experimental-bootstrap-kubeconfig \
            redirect-container-streaming seccomp-profile-root",
        apiserver: "kubelet-https ssh-keyfile ssh-user",
        controller_manager: "horizontal-pod-autoscaler-use-rest-clients",
        scheduler: "algorithm-provider hard-pod-affinity-symmetric-weight policy-config-file \
            policy-configmap policy-configmap-namespace scheduler-name use-legacy-policy-config",
        gates: "AllowInsecureBackendProxy AttachVolumeLimit BalanceAttachedNodeVolumes BlockVolume \
            BoundServiceAccountTokenVolume CRIContainerLogRotation CSIBlockVolume \
            CSIDriverRegistry CSIMigrationAWSComplete CSIMigrationAzureDiskComplete \
            CSIMigrationAzureFileComplete CSIMigrationGCEComplete CSIMigrationOpenStackComplete \
            CSIMigrationvSphereComplete CSINodeInfo CronJobControllerV2 EvenPodsSpread \
            ExternalPolicyForExternalIP HyperVContainer LegacyNodeRoleBehavior \
            NodeDisruptionExclusion NodeLease RootCAConfigMap RotateKubeletClientCertificate \
            RunAsGroup SCTPSupport ServiceAccountIssuerDiscovery ServiceAppProtocol \
            ServiceNodeExclusion ServiceTopology StartupProbe SupportNodePidsLimit \
            SupportPodPidsLimit Sysctls TokenRequest TokenRequestProjection VolumePVCDataSource \
            VolumeSnapshotDataSource WindowsGMSA WindowsRunAsUserName",
        ..NONE
    },
    Refused {
        minor: 24,
        kubelet: "cni-bin-dir cni-cache-dir cni-conf-dir docker-endpoint dynamic-config-dir \
            experimental-check-node-capabilities-before-mount \
            experimental-dockershim-root-directory experimental-logging-sanitization \
            image-pull-progress-deadline network-plugin network-plugin-mtu non-masquerade-cidr \
            really-crash-for-testing",
        apiserver: "address deserialization-cache-size enable-swagger-ui \
            experimental-encryption-provider-config experimental-logging-sanitization \
            insecure-bind-address insecure-port port target-ram-mb",
        controller_manager: "address deployment-controller-sync-period \
            experimental-logging-sanitization port",
        scheduler: "address experimental-logging-sanitization port",
        gates: "HugePageStorageMediumSize ImmutableEphemeralVolumes NamespaceDefaultLabelName \
            RuntimeClass SetHostnameAsFQDN StreamingProxyRedirects ValidateProxyRedirects \
            WarningHeaders csiMigrationRBD",
        ..NONE
    },
    Refused {
        minor: 25,
        kubelet: "experimental-kernel-memcg-notification",
        apiserver: "service-account-api-audiences",
        controller_manager: "deleting-pods-burst deleting-pods-qps \
            experimental-cluster-signing-duration register-retry-count",
        gates: "CSIServiceAccountToken CSIVolumeFSGroupPolicy ConfigurableFSGroupPolicy \
            EndpointSlice EndpointSliceNodeName EndpointSliceProxying GenericEphemeralVolume \
            IngressClassNamespacedParams PodDisruptionBudget SelectorIndex \
            StorageObjectInUseProtection TTLAfterFinished VolumeSubpath \
            WindowsEndpointSliceProxying",
        plugins: "PodSecurityPolicy",
        ..NONE
    },
    Refused {
        minor: 26,
        kubelet: "add-dir-header alsologtostderr log-backtrace-at log-dir log-file \
            log-file-max-size logtostderr one-output skip-headers skip-log-headers \
            stderrthreshold",
        apiserver: "add-dir-header alsologtostderr identity-lease-duration-seconds \
            identity-lease-renew-interval-seconds log-backtrace-at log-dir log-file \
            log-file-max-size logtostderr one-output skip-headers skip-log-headers \
            stderrthreshold",
        controller_manager: "add-dir-header alsologtostderr \
            insecure-experimental-approve-all-kubelet-csrs-for-group log-backtrace-at log-dir \
            log-file log-file-max-size logtostderr one-output skip-headers skip-log-headers \
            stderrthreshold",
        scheduler: "add-dir-header alsologtostderr log-backtrace-at log-dir log-file \
            log-file-max-size logtostderr one-output skip-headers skip-log-headers \
            stderrthreshold",
        gates: "CSIMigrationOpenStack CSRDuration DefaultPodTopologySpread DynamicKubeletConfig \
            IndexedJob NonPreemptingPriority PodAffinityNamespaceSelector PodOverhead \
            PreferNominatedNode ServiceLBNodePortControl ServiceLoadBalancerClass SuspendJob",
        ..NONE
    },
    Refused {
        minor: 27,
        kubelet: "container-runtime master-service-namespace",
        apiserver: "master-service-namespace",
        controller_manager: "enable-taint-manager pod-eviction-timeout",
        gates: "CSIInlineVolume CSIMigration CSIMigrationAWS CSIMigrationAzureDisk \
            ControllerManagerLeaderMigration DaemonSetUpdateSurge EphemeralContainers \
            ExpandCSIVolumes ExpandInUsePersistentVolumes ExpandPersistentVolumes IPv6DualStack \
            IdentifyPodOS LocalStorageCapacityIsolation NetworkPolicyEndPort \
            StatefulSetMinReadySeconds",
        api_versions: "resource.k8s.io/v1alpha1",
        ..NONE
    },
    Refused {
        minor: 28,
        scheduler: "lock-object-name lock-object-namespace",
        gates: "AdvancedAuditing CSIMigrationGCE CSIStorageCapacity DelegateFSGroupToCSIDriver \
            DevicePlugins DisableAcceleratorUsageMetrics DryRun \
            EndpointSliceTerminatingCondition KubeletCredentialProviders MixedProtocolLBService \
            NetworkPolicyStatus PodHasNetworkCondition PodSecurity ServiceIPStaticSubrange \
            ServiceInternalTrafficPolicy UserNamespacesStatelessPodsSupport \
            WindowsHostProcessContainers",
        ..NONE
    },
    Refused {
        minor: 29,
        gates: "CSIMigrationvSphere CronJobTimeZone DownwardAPIHugePages GRPCContainerProbe \
            JobMutableNodeSchedulingDirectives JobTrackingWithFinalizers \
            KubeletPodResourcesGetAllocatable LegacyServiceAccountTokenNoAutoGeneration \
            MultiCIDRRangeAllocator OpenAPIV3 ProbeTerminationGracePeriod \
            RetroactiveDefaultStorageClass SeccompDefault TopologyManager",
        api_versions: "flowcontrol.apiserver.k8s.io/v1alpha1",
        ..NONE
    },
    Refused {
        minor: 30,
        gates: "APISelfSubjectReview CSIMigrationAzureFile ExpandedDNSConfig \
            ExperimentalHostUserNamespaceDefaulting IPTablesOwnershipCleanup KubeletPodResources \
            LegacyServiceAccountTokenTracking MinimizeIPTablesRestore ProxyTerminatingEndpoints \
            RemoveSelfLink SecurityContextDeny",
        plugins: "SecurityContextDeny",
        ..NONE
    },
    Refused {
        minor: 31,
        kubelet: "iptables-drop-bit iptables-masquerade-bit keep-terminated-pod-volumes",
        controller_manager: "horizontal-pod-autoscaler-downscale-delay \
            horizontal-pod-autoscaler-upscale-delay volume-host-allow-local-loopback \
            volume-host-cidr-denylist",
        gates: "APIPriorityAndFairness CSIMigrationRBD CSINodeExpandSecret \
            ConsistentHTTPGetHandlers CustomResourceValidationExpressions \
            DefaultHostNetworkHostPortsInPodTemplates InTreePluginAWSUnregister \
            InTreePluginAzureDiskUnregister InTreePluginAzureFileUnregister \
            InTreePluginGCEUnregister InTreePluginOpenStackUnregister InTreePluginRBDUnregister \
            InTreePluginvSphereUnregister JobReadyPods ReadWriteOncePod \
            ServiceNodePortStaticSubrange SkipReadOnlyValidationGCE",
        gates_on: "AppArmor AppArmorFields DevicePluginCDIDevices DisableCloudProviders \
            DisableKubeletCloudCredentialProviders ElasticIndexedJob JobPodFailurePolicy \
            KubeProxyDrainingTerminatingNodes LogarithmicScaleDown PDBUnhealthyPodEvictionPolicy \
            PersistentVolumeLastPhaseTransitionTime PodDisruptionConditions \
            StatefulSetStartOrdinal",
        plugins: "PersistentVolumeLabel",
        api_versions: "resource.k8s.io/v1alpha2",
        ..NONE
    },
    Refused {
        minor: 32,
        gates: "CloudDualStackNodeIPs DRAControlPlaneController HPAContainerMetrics KMSv2 KMSv2KDF \
            LegacyServiceAccountTokenCleanUp MinDomainsInPodTopologySpread \
            NewVolumeManagerReconstruction NodeOutOfServiceVolumeDetach PodHostIPs \
            ServerSideApply ServerSideFieldValidation StableLoadBalancerNodeSet \
            ValidatingAdmissionPolicy ZeroLimitedNominalConcurrencyShares",
        gates_on: "ComponentSLIs CronJobsScheduledAnnotation CustomResourceFieldSelectors \
            LoadBalancerIPMode MemoryManager PodIndexLabel RetryGenerateName \
            ServiceAccountTokenJTI ServiceAccountTokenNodeBindingValidation \
            ServiceAccountTokenPodNodeInfo SizeMemoryBackedVolumes StatefulSetAutoDeletePVC \
            StrictCostEnforcementForVAP StrictCostEnforcementForWebhooks \
            StructuredAuthorizationConfiguration",
        gates_off: "AllowServiceLBStatusOnNonLB",
        api_versions: "coordination.k8s.io/v1alpha1",
        ..NONE
    },
    Refused {
        minor: 33,
        apiserver: "cloud-config cloud-provider",
        gates: "APIListChunking AdmissionWebhookMatchConditions AggregatedDiscoveryEndpoint \
            AppArmor AppArmorFields CPUManager DisableCloudProviders \
            DisableKubeletCloudCredentialProviders EfficientWatchResumption JobPodFailurePolicy \
            KubeProxyDrainingTerminatingNodes PDBUnhealthyPodEvictionPolicy \
            PersistentVolumeLastPhaseTransitionTime RemainingItemCount VolumeCapacityPriority \
            WatchBookmark",
        gates_on: "AnyVolumeDataSource BtreeWatchCache CPUManagerPolicyOptions \
            CRDValidationRatcheting CSIMigrationPortworx HonorPVReclaimPolicy \
            JobBackoffLimitPerIndex JobSuccessPolicy MatchLabelKeysInPodAffinity \
            NFTablesProxyMode NodeInclusionPolicyInPodTopologySpread RecursiveReadOnlyMounts \
            ServiceAccountTokenNodeBinding ServiceTrafficDistribution SidecarContainers \
            TopologyAwareHints",
        gates_off: "WatchFromStorageWithoutResourceVersion",
        ..NONE
    },
    Refused {
        minor: 34,
        kubelet: "cloud-config register-schedulable",
        gates: "DevicePluginCDIDevices ElasticIndexedJob LegacySidecarContainers \
            PodDisruptionConditions StatefulSetStartOrdinal",
        gates_on: "APIServerTracing AnonymousAuthConfigurableEndpoints AuthorizeNodeWithSelectors \
            AuthorizeWithSelectors ConsistentListFromCache JobPodReplacementPolicy \
            KubeletCgroupDriverFromCRI KubeletTracing MultiCIDRServiceAllocator NodeSwap \
            OrderedNamespaceDeletion PodLifecycleSleepAction PodLifecycleSleepActionAllowZero \
            ProbeHostPodSecurityStandards RecoverVolumeExpansionFailure \
            RelaxedDNSSearchValidation RelaxedEnvironmentVariableValidation \
            ResilientWatchCacheInitialization SchedulerQueueingHints \
            SeparateTaintEvictionController StreamingCollectionEncodingToJSON \
            StreamingCollectionEncodingToProtobuf StructuredAuthenticationConfiguration WinDSR \
            WinOverlay",
        api_versions: "networking.k8s.io/v1alpha1",
        ..NONE
    },
    Refused {
        minor: 35,
        kubelet: "pod-infra-container-image",
        gates: "AllowServiceLBStatusOnNonLB ComponentSLIs CronJobsScheduledAnnotation \
            LoadBalancerIPMode PodIndexLabel ProbeHostPodSecurityStandards \
            SizeMemoryBackedVolumes StatefulSetAutoDeletePVC StrictCostEnforcementForVAP \
            StrictCostEnforcementForWebhooks UserNamespacesPodSecurityStandards",
        gates_on: "AggregatedDiscoveryRemoveBetaType DisableAllocatorDualWrite \
            DynamicResourceAllocation ExecProbeTimeout ImageMaximumGCAge \
            InPlacePodVerticalScaling JobManagedBy PodObservedGenerationTracking \
            PreferSameTrafficDistribution SupplementalGroupsPolicy SystemdWatchdog",
        gates_off: "AllowOverwriteTerminationGracePeriodSeconds",
        api_versions: "storagemigration.k8s.io/v1alpha1",
        ..NONE
    },
    Refused {
        minor: 36,
        gates: "CSIMigrationPortworx HonorPVReclaimPolicy InPlacePodVerticalScalingAllocatedStatus \
            InTreePluginPortworxUnregister MemoryManager ServiceTrafficDistribution \
            StructuredAuthorizationConfiguration TopologyAwareHints \
            WatchFromStorageWithoutResourceVersion",
        gates_on: "CSIServiceAccountTokenSecrets DRAAdminAccess DeclarativeValidation \
            DisableNodeKubeProxyVersion ExternalServiceAccountTokenSigner ImageVolume \
            KubeletFineGrainedAuthz KubeletPSI KubeletPodResourcesDynamicResources \
            KubeletPodResourcesGet MutableCSINodeAllocatableCount NodeLogQuery ProcMountType \
            SELinuxChangePolicy SELinuxMountReadWriteOncePod \
            TopologyManagerPolicyOptions UserNamespacesSupport VolumeAttributesClass",
        gates_off: "GitRepoVolumeDriver SeparateCacheWatchRPC",
        api_versions: "autoscaling/v2beta1 autoscaling/v2beta2 scheduling.k8s.io/v1alpha1",
        ..NONE
    },
    Refused {
        minor: 37,
        kubelet: "application-metrics-count-limit boot-id-file container-hints containerd \
            containerd-namespace enable-load-reader event-storage-age-limit \
            event-storage-event-limit global-housekeeping-interval log-cadvisor-usage \
            machine-id-file storage-driver-buffer-duration storage-driver-db storage-driver-host \
            storage-driver-password storage-driver-secure storage-driver-table \
            storage-driver-user",
        controller_manager: "concurrent-service-syncs",
        gates: "APIServerTracing AnonymousAuthConfigurableEndpoints AnyVolumeDataSource \
            AuthorizeNodeWithSelectors AuthorizeWithSelectors BtreeWatchCache \
            ConsistentListFromCache GangScheduling JobBackoffLimitPerIndex \
            JobPodReplacementPolicy JobSuccessPolicy LogarithmicScaleDown \
            OrderedNamespaceDeletion PodLifecycleSleepAction PodLifecycleSleepActionAllowZero \
            PreventStaticPodAPIReferences RelaxedDNSSearchValidation \
            ResilientWatchCacheInitialization RetryGenerateName SchedulerQueueingHints \
            SidecarContainers StreamingCollectionEncodingToJSON \
            StreamingCollectionEncodingToProtobuf StructuredAuthenticationConfiguration \
            WorkloadAwarePreemption",
        gates_on: "DRAExtendedResource DRAPrioritizedList DRAResourceClaimDeviceStatus \
            DisableCPUQuotaWithExclusiveCPUs HPAConfigurableTolerance HostnameOverride \
            InPlacePodVerticalScalingInitContainers NodeDeclaredFeatures PLEGOnDemandRelist \
            PodReadyToStartContainersCondition RelaxedServiceNameValidation \
            WatchCacheInitializationPostStartHook",
        gates_off: "DeclarativeValidationTakeover",
        plugins: "PodGroupWorkloadExists",
        api_versions: "scheduling.k8s.io/v1alpha2",
        ..NONE
    },
    Refused {
        minor: 38,
        gates: "AggregatedDiscoveryRemoveBetaType AllowOverwriteTerminationGracePeriodSeconds \
            CRDValidationRatcheting CustomResourceFieldSelectors DisableAllocatorDualWrite \
            DynamicResourceAllocation ExecProbeTimeout InPlacePodVerticalScaling JobManagedBy \
            KubeletTracing MatchLabelKeysInPodAffinity MultiCIDRServiceAllocator NFTablesProxyMode \
            NodeSwap PodGroupPreemptionPolicy PodSchedulingReadiness PreferSameTrafficDistribution \
            RecoverVolumeExpansionFailure RecursiveReadOnlyMounts \
            RelaxedEnvironmentVariableValidation SeparateTaintEvictionController \
            ServiceAccountTokenJTI ServiceAccountTokenNodeBinding \
            ServiceAccountTokenNodeBindingValidation ServiceAccountTokenPodNodeInfo \
            SupplementalGroupsPolicy SystemdWatchdog WinDSR WinOverlay WindowsHostNetwork",
        gates_on: "AuthorizePodWebsocketUpgradeCreatePermission DRADeviceBindingConditions \
            DRADeviceTaintRules DRADeviceTaints DRAPartitionableDevices ExtendWebSocketsToKubelet \
            HPAGeneration InPlacePodLevelResourcesVerticalScaling PodCertificateRequest \
            PodLevelResources PodLevelResourcesFixDefaulting PodLevelResourcesFixKubeletQOSClass \
            PortForwardWebsockets StrictIPCIDRValidation TranslateStreamCloseWebsocketRequests \
            WatchList",
        ..NONE
    },
];
