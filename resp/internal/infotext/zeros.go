package infotext

// zeros lists, by section, the INFO fields that are always 0. They measure Redis features that Foxtail does not
// have, such as forks, `activedefrag` and I/O threads, and are reported so that monitoring tools find a number.
var zeros = map[string][]string{
	"Memory": {
		"used_memory_startup", "used_memory_lua", "used_memory_vm_eval", "used_memory_vm_functions",
		"used_memory_vm_total", "mem_replication_backlog", "mem_total_replication_buffers", "mem_cluster_links",
		"mem_aof_buffer", "active_defrag_running", "lazyfree_pending_objects", "lazyfreed_objects", "allocator_muzzy",
		"mem_overhead_db_hashtable_rehashing",
	},
	"Persistence": {
		"current_cow_peak", "current_cow_size", "current_cow_size_age", "current_fork_perc",
		"current_save_keys_processed", "current_save_keys_total", "rdb_last_cow_size", "rdb_last_load_keys_expired",
		"aof_rewrite_scheduled", "aof_last_cow_size", "module_fork_in_progress", "module_fork_last_cow_size",
	},
	"Stats": {
		"expired_stale_perc", "expired_time_cap_reached_count", "total_eviction_exceeded_time",
		"current_eviction_exceeded_time", "latest_fork_usec", "total_forks", "migrate_cached_sockets",
		"slave_expires_tracked_keys", "active_defrag_hits", "active_defrag_misses", "active_defrag_key_hits",
		"active_defrag_key_misses", "total_active_defrag_time", "current_active_defrag_time",
		"unexpected_error_replies", "dump_payload_sanitizations", "io_threaded_reads_processed",
		"io_threaded_writes_processed", "reply_buffer_shrinks", "reply_buffer_expands",
	},
	"CPU": {"used_cpu_sys_children", "used_cpu_user_children"},
}

// decimals has the decimal places of the fields in zeros that Redis does not print as integers. Telegraf takes the type
// of a field from its text, and InfluxDB drops a point whose field has had another type.
var decimals = map[string]string{
	"current_fork_perc":      ".00",
	"expired_stale_perc":     ".00",
	"used_cpu_sys_children":  ".000000",
	"used_cpu_user_children": ".000000",
}

// AppendZeros appends the fields that are always 0 in the section with the given title.
func AppendZeros(b []byte, title string) []byte {
	for _, name := range zeros[title] {
		b = append(append(b, name...), ":0"...)
		b = append(append(b, decimals[name]...), "\r\n"...)
	}
	return b
}
