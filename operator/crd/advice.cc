#include "operator/crd/advice.h"

#include <array>

namespace fairlead::crd {

Advice advice_for(std::string_view reason) {
  struct Entry {
    std::string_view reasons, page, command;
  };
  static constexpr auto kEntries = std::to_array<Entry>({
      {" QuorumLost WriteProbeFailed ", "runbooks.md#quorum-lost", "describe pods -l fairlead.io/cluster={cluster}"},
      {" NodeLost NodeNotReady ", "runbooks.md#node-lost", "describe node {node}"},
      {" NodeDeleted Unschedulable ", "runbooks.md#node-lost", "describe pod {member}"},
      {" VolumeLost DataLost DataCorrupt ", "runbooks.md#volume-lost",
       "get flm,pvc,flb -l fairlead.io/cluster={cluster}"},
      {" NoSpace SpaceLow HistoryNotCompacted DataTooLarge ", "runbooks.md#volume-full", "edit flc/{cluster}"},
      {" ImagePullFailed ", "runbooks.md#the-image-cannot-be-pulled", "edit flc/{cluster}"},
      {" OOMKilled ", "runbooks.md#a-container-fails", "edit flc/{cluster}"},
      {" ContainerCrashed CrashLoop OtherContainerFailed ", "runbooks.md#a-container-fails",
       "logs {member} --all-containers"},
      {" ContainerCannotStart RolloutStalled ", "runbooks.md#a-container-fails", "describe pod {member}"},
      {" JournalLost JournalOutdated ", "runbooks.md#kubernetes-was-restored-from-a-backup",
       "get flc/{cluster} -o yaml"},
      {" StartedEmpty EarlierDataUnusable PredecessorExists AdoptionBlocked ", "runbooks.md#earlier-data",
       "get flm,pods,services,pvc,flb -l fairlead.io/cluster={cluster} -L fairlead.io/cluster-uid"},
      {" ProtectionMissing ", "runbooks.md#the-namespace-was-deleted", "get pv"},
      {" SharedNode SharedZone ", "clusters.md#nodes-and-zones", "get nodes -L topology.kubernetes.io/zone"},
      {" ReplicatorFailed Seeding Lagging Demoted SourceNotDemoted ArchiverUnavailable NoBaseBackup ",
       "conditions.md#replication-and-archiving", "logs -l fairlead.io/agent-of={cluster}"},
      {" SourceUnreachable SourceUnchecked SourceIsPrimary SourceIsStandby SourceIsDrill ",
       "standby.md#when-a-cluster-is-created-again", "get flc/{cluster} -o yaml"},
      {" TwoPrimaries Diverged Drill NoStandby ", "standby.md#make-a-cluster-a-standby-again", "get flc -o wide"},
      {" CertificateExpiring CertificateExpired ", "standby.md#3-exchange-the-client-certificates", "get secrets"},
      {" StoreUnreadable SourceLacksData VolumesOutdated UnusedData ", "runbooks.md#earlier-data",
       "describe flc/{cluster}"},
      {" NoSource NotEmpty SwitchoverPending ", "conditions.md#replication-and-archiving", "get flc,flo -o wide"},
      {" RestoreFailed ", "backup.md#the-worst-day", "describe flr -l fairlead.io/cluster={cluster}"},
      {" ActionRefused UnknownField ", "conditions.md#manual-intervention", "edit flc/{cluster}"},
      {" Deleting ", "runbooks.md#a-cluster-is-stuck-in-deletion", "get flm,pods,pvc -l fairlead.io/cluster={cluster}"},
  });
  for (const Entry& entry : kEntries)
    if (entry.reasons.find(" " + std::string(reason) + " ") != std::string_view::npos)
      return {"docs/kubernetes/" + std::string(entry.page), std::string(entry.command)};
  return {"", "describe flc/{cluster}"};
}

}  // namespace fairlead::crd
