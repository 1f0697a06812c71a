// The tables of slow commands, clients and keys. The page omits a table that the user may not read.

const COMMAND_LENGTH_MAX = 240;
const COMMAND_LENGTH_SHORTENED = 200;
const SLOW_LOG_NODE_NUMBERS = 900; // The ID of a slow command holds its node's member number modulo this value.

function detailsSections() {
	const { slow, slower, clients, databases } = details;
	return [
		slow && slowCommandsSection(slow, slower),
		html('div', { class: 'two' }, clients && clientsSection(details), databases && keysSection(databases)),
	];
}

// tableSection shows one row for each item. A column is {heading, classes, cellOf}, and the heading of the first column
// is the title of the section.
function tableSection({ id, note = '', columns, items, emptyText, footer }) {
	const [first, ...others] = columns;
	const headings = html(
		'tr',
		{},
		html('th', { class: 'left' }, html('h2', {}, first.heading, remark(note))),
		others.map(column => html('th', { class: column.classes }, column.heading)),
	);

	const cellsOf = item => columns.map(column => html('td', { class: column.classes }, column.cellOf(item)));
	const rows = items.map(item => html('tr', {}, cellsOf(item)));
	if (rows.length === 0) {
		rows.push(html('tr', {}, html('td', { class: 'left soft', colspan: columns.length }, emptyText)));
	}

	return html('section', { id }, html('table', {}, html('thead', {}, headings), html('tbody', {}, rows)), footer);
}

function slowCommandsSection(calls, thresholdUsec) {
	const nodeOf = call => cluster.nodes.find(node => node.fields.number % SLOW_LOG_NODE_NUMBERS === call.node);

	return tableSection({
		id: 'slow',
		note: describeThreshold(thresholdUsec),
		columns: [
			{ heading: 'Slow commands', classes: 'left long', cellOf: call => shortenedCommand(call.command) },
			{ heading: 'Took, ms', cellOf: call => (call.usec / 1000).toFixed(1) },
			{ heading: 'Client', classes: 'left', cellOf: call => call.client },
			{ heading: 'Node', classes: 'left', cellOf: call => nodeOf(call)?.name ?? NO_VALUE },
			{ heading: 'At', cellOf: call => formatSecond(call.time * 1000) },
		],
		items: calls,
		emptyText: 'No command has been slow.',
	});
}

// describeThreshold explains slowlog-log-slower-than, which is null if the user may not run CONFIG GET.
function describeThreshold(usec) {
	if (usec === null) return '';
	return usec < 0 ? 'not recorded' : `over ${usec / 1000} ms`;
}

function shortenedCommand(line) {
	if (line.length <= COMMAND_LENGTH_MAX) return html('code', { title: line }, line);

	const omitted = formatCount(line.length - COMMAND_LENGTH_SHORTENED);
	return html('code', { title: line }, `${line.slice(0, COMMAND_LENGTH_SHORTENED)}… (${omitted} more characters)`);
}

function clientsSection({ clients, clientGroups, connections }) {
	const omitted = clientGroups - clients.length;

	return tableSection({
		id: 'clients',
		note: formatCount(connections),
		columns: [
			{ heading: 'Clients', classes: 'left', cellOf: group => group.name },
			{ heading: 'Library', classes: 'left wide', cellOf: group => group.library },
			{ heading: 'Connections', cellOf: group => formatCount(group.connections) },
			{ heading: 'Blocked', cellOf: group => formatCount(group.blocked) },
			{ heading: 'Buffers, MB', cellOf: group => (group.memory / MB.bytes).toFixed(1) },
		],
		items: clients,
		emptyText: 'No client is connected.',
		footer: omitted > 0 && html('p', { class: 'soft' }, `${formatCount(omitted)} more not shown. See CLIENT LIST.`),
	});
}

function keysSection(databases) {
	return tableSection({
		id: 'keys',
		columns: [
			{ heading: 'Keys', classes: 'left', cellOf: database => database.name },
			{ heading: 'Keys', cellOf: database => formatCount(database.keys) },
			{ heading: 'Expiring', cellOf: database => formatCount(database.expires) },
			{ heading: 'Mean TTL', cellOf: database => (database.ttl ? formatDuration(database.ttl / 1000) : NO_VALUE) },
		],
		items: databases,
		emptyText: 'There are no keys.',
		footer: databases.length > 0 && [html('p', { class: 'soft' }, 'Which keys are big?'), commandBox(cluster.bigKeys)],
	});
}
