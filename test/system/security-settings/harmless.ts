// The settings that do not concern security.

/** These keep nobody out. A name that ends with a dot stands for its whole block. */
export const HARMLESS = `
datacenter primary_datacenter node_name node_meta data_dir pid_file node_id disable_host_node_id locality. auto_reload_config
ports.expose_min_port ports.expose_max_port
ports.server ports.serf_lan ports.serf_wan ports.sidecar_min_port ports.sidecar_max_port tagged_addresses translate_wan_addrs
advertise_addr advertise_addr_wan advertise_addr_ipv4 advertise_addr_ipv6 advertise_addr_wan_ipv4 advertise_addr_wan_ipv6
domain alt_domain recursors dns_config. http_config.use_cache http_config.read_timeout http_config.read_header_timeout
http_config.write_timeout http_config.idle_timeout ui_config.read_only ui_config.content_path ui_config.dashboard_url_templates
ui_config.dir ui_config.metrics_proxy.base_url ui_config.metrics_proxy.add_headers ui_config.metrics_provider
log_level log_json log_file log_rotate_duration log_rotate_bytes log_rotate_max_files enable_syslog syslog_facility syslog_address
telemetry. cache. limits.https_handshake_timeout limits.rpc_client_timeout limits.rpc_handshake_timeout
default_query_time max_query_time discovery_max_stale server bootstrap bootstrap_expect read_replica protocol performance.
max_format_version min_format_version
raft_snapshot_threshold raft_snapshot_interval raft_trailing_logs raft_logstore. raft_protocol autopilot. gossip_lan. gossip_wan.
reconnect_timeout reconnect_timeout_wan advertise_reconnect_timeout server_rejoin_age_max rejoin_after_leave
retry_join retry_interval retry_max retry_join_wan retry_interval_wan retry_max_wan leave_on_terminate skip_leave_on_interrupt
disable_coordinates remote_datacenters kv_replication backup.to backup.every backup.snapshot_every backup.keep backup.verify
alerts. witness.address migration.consul_address migration.copy_interval service services check checks watches
check_output_max_size check_update_interval session_ttl_min journal.max_size enable_central_service_config
connect.virtual_ip_cidr_v4 connect.virtual_ip_cidr_v6 auto_encrypt.dns_san auto_encrypt.ip_san auto_config.dns_sans
auto_config.ip_sans auto_config.server_addresses acl_enforce_version_8 tls_prefer_server_cipher_suites
`.split(/\s+/);

export const isHarmless = (key: string): boolean =>
  HARMLESS.some((name) => name === key || (name.endsWith(".") && key.startsWith(name)));
