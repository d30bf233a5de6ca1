# Health checks for Argo CD, as a patch of its ConfigMap:
#   kubectl -n argocd patch configmap argocd-cm --patch-file manifests/argocd/health.yaml
data:
  resource.customizations.health.fairlead.io_FairleadCluster: &health |
    local status = obj.status or {}
    local conditions = {}
    for _, condition in ipairs(status.conditions or {}) do
      conditions[condition.type] = condition
    end
    local function is(name, value)
      return conditions[name] ~= nil and conditions[name].status == value
    end
    local function health(value, name)
      return {status = value, message = conditions[name].message}
    end

    local summary = conditions.Ready and "Ready" or "Complete"
    if conditions[summary] == nil or (status.observedGeneration or obj.metadata.generation) ~= obj.metadata.generation then
      return {status = "Progressing", message = "Waiting for the operator"}
    end
    for _, name in ipairs({"Stalled", "Failed", "EarlierData"}) do
      if is(name, "True") then return health("Degraded", name) end
    end
    -- Reporting "Suspended" here would block a sync wave.
    if is("Ready", "True") and (obj.spec.suspend or conditions.Ready.reason == "ScaledToZero") then return health("Healthy", "Ready") end
    if obj.spec.paused and not is("Ready", "True") then return health("Suspended", "Ready") end
    if is("QuorumHealthy", "False") and conditions.QuorumHealthy.reason == "QuorumLost" then return health("Degraded", "QuorumHealthy") end
    for _, name in ipairs({"LastBackupSucceeded", "RestoreVerified"}) do
      if is(name, "False") then return health("Degraded", name) end
    end
    if is("EarlierData", "Unknown") and conditions.EarlierData.reason == "StoreUnreadable" then return health("Degraded", "EarlierData") end
    -- These conditions are False for a while after a cluster is created.
    local starting = {Seeding = true, StandbySeeding = true, NoBaseBackup = true, ArchiverUnavailable = true, SwitchoverPending = true}
    for _, name in ipairs({"Replicating", "Archiving", "PairHealthy"}) do
      if is(name, "False") then return health(starting[conditions[name].reason] and "Progressing" or "Degraded", name) end
    end
    if is("Reconciling", "True") then return health("Progressing", "Reconciling") end
    return health(is(summary, "True") and "Healthy" or "Progressing", summary)
  resource.customizations.health.fairlead.io_FairleadBackupSchedule: *health
  resource.customizations.health.fairlead.io_FairleadBackup: *health
  resource.customizations.health.fairlead.io_FairleadRestore: *health
  resource.customizations.health.fairlead.io_FairleadOperation: *health
