Kind          = "service-resolver"
Name          = "api"
DefaultSubset = "v1"
Subsets = {
  v1 = { Filter = "Service.Meta.version == v1" }
  v2 = { Filter = "Service.Meta.version == v2" }
}
# When one version has no instance, the other takes its requests.
Failover = {
  v1 = { Targets = [{ ServiceSubset = "v2" }] }
  v2 = { Targets = [{ ServiceSubset = "v1" }] }
}
