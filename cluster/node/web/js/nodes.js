// The table of nodes.

const FAULT_TEXTS = {
	silent: 'does not reply',
	behind: 'is behind',
	lost: 'may lack log entries',
	full: 'disk full',
	gone: 'files gone',
	other: 'is resynchronizing',
	stopping: 'is stopping',
};

const hasFullDisk = node => node.fields.aof_last_write_status === 'err';
const isEmptied = node => node.fields.trouble_cause === 'emptied'; // The node has restarted without its data.
const absenceOf = node => (isEmptied(node) ? 'emptied' : isUnreachable(node) ? 'unreachable' : 'down');
const shardRemark = node => node?.fields.shard && remark('· shard ' + node.fields.shard);
const demotionRemark = ({ fields }) => fields.demoted && remark('· demoted');
const siteRemark = ({ fields }) =>
	fields.site && remark(`· ${fields.standby === '1' ? 'standby at' : 'site'} ${fields.site}`);

// faultOf says why a running node does not count for the quorum. The result is undefined for a healthy node.
function faultOf(node) {
	const fault = cluster.report.faults?.[node.id];
	if (fault) return FAULT_TEXTS[fault] ?? fault;
	return hasFullDisk(node) ? FAULT_TEXTS.full : undefined;
}

function nodesSection() {
	const columns = [
		{ heading: 'Lag,\nentries', textOf: node => (node.lag < 0 ? NO_VALUE : formatCount(node.lag)) },
		numberColumn('fsync,\nms', 'raft_fsync_mean_usec', formatAsMs),
		numberColumn('worst in\n1 min', 'raft_fsync_worst_usec', formatAsMs),
		sizeColumn('Disk free,\n', 'raft_disk_free_bytes'),
		sizeColumn('Process\nmemory, ', 'used_memory_rss'),
		numberColumn('Clients', 'connected_clients', formatCount),
		{ heading: 'Version', textOf: node => node.fields.foxtail_version || NO_VALUE },
		numberColumn('Uptime', 'uptime_in_seconds', formatDuration),
	];

	const headings = html(
		'tr',
		{},
		html('th', { class: 'left' }, html('h2', {}, 'Nodes')),
		html('th', { class: 'left' }, 'Role'),
		columns.map(column => html('th', {}, column.heading)),
		html('th', {}),
	);
	const rows = cluster.nodes.map(node => nodeRow(node, columns));
	const table = html('table', {}, html('thead', {}, headings), html('tbody', {}, rows));
	return html('section', { id: 'nodes' }, table, cluster.mayTransfer && cluster.report.shards?.map(transferHint));
}

// transferHint says where the leader of another shard can be changed, because RAFT TRANSFER stays within its shard.
function transferHint({ shard }) {
	const members = cluster.nodes.filter(node => node.fields.shard === shard && node.state === 'up');
	if (members.length < 2 || members.includes(servingNode())) return null;

	const host = members.find(node => node.fields.http_port);
	const way = host
		? ['open the console of ', html('a', { href: consoleURL(host) }, host.name)]
		: ['send RAFT TRANSFER to ', members[0].name];
	return html('p', { class: 'soft' }, `To change the leader of shard ${shard}, `, way, '.');
}

// numberColumn describes the column for a field of RAFT STATUS, which an unreachable node lacks.
function numberColumn(heading, field, format) {
	return { heading, textOf: node => (field in node.fields ? format(Number(node.fields[field])) : NO_VALUE) };
}

// sizeColumn is like numberColumn for a field in bytes, and appends the unit to the heading.
function sizeColumn(heading, field) {
	const unit = commonUnit(cluster.nodes.map(node => Number(node.fields[field] ?? 0)));
	return numberColumn(heading + unit.name, field, bytes => formatInUnit(bytes, unit));
}

function nodeRow(node, columns) {
	const standIn = node.standsInFor && remark('· stands in for ' + node.standsInFor);
	const remarks = [standIn, demotionRemark(node), siteRemark(node), shardRemark(node)];
	return html(
		'tr',
		{ class: node.state === 'up' ? '' : 'off', 'data-key': node.id },
		html('td', { class: 'left name' }, node.name),
		html('td', { class: 'left role' }, roleLabel(node), remarks),
		columns.map(column => html('td', { 'data-head': column.heading }, column.textOf(node))),
		html('td', { class: 'act' }, nodeButtons(node)),
	);
}

// roleLabel shows the node's role, or the fault that keeps the node from that role.
function roleLabel(node) {
	if (node.state === 'down') {
		const seconds = node.fields.down_seconds;
		const since = seconds && remark('since ' + formatMinute(cluster.time - seconds * 1000));
		return [html('span', { class: 'bad' }, '✕\u00a0' + absenceOf(node)), since];
	}

	if (faultOf(node)) return html('span', { class: 'bad' }, '− ' + faultOf(node));
	if (node.state === 'silent') return FAULT_TEXTS.silent;

	if (node.role === 'leader') {
		const seconds = Number(node.fields.leader_seconds);
		return [html('span', { class: 'leader' }, 'leader'), seconds > 0 && remark('for ' + formatDuration(seconds))];
	}
	return node.role === 'candidate' ? 'no leader' : node.role;
}

function nodeButtons(node) {
	if (node.state === 'silent') return [];

	// Unlike the attribute disabled, aria-disabled leaves the focus on the button.
	const common = { 'data-node': node.id, 'aria-disabled': isActing && 'true' };
	const button = (action, text) =>
		action in cluster.offers[node.id] && html('button', { 'data-do': action, 'data-key': action, ...common }, text);
	return [button('transfer', 'Make leader'), button('snapshot', 'Snapshot…'), button('remove', 'Remove…')];
}
