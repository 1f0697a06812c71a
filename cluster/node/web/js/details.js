// The tables of slow commands, clients and keys. The page omits a table that the user may not read.

const COMMAND_LENGTH_MAX = 240;
const COMMAND_LENGTH_SHORTENED = 200;
const LIBRARIES_SHOWN_MAX = 3;
const SLOW_LOG_NODE_NUMBERS = 900; // The ID of a slow command holds its node's member number modulo this value.

function detailsSections() {
	const { slow, slower, clients, hasTooManyClients, databases } = details;
	const clientsPart = hasTooManyClients ? unlistedClientsSection() : clients && clientsSection(details);
	return [
		usageSections(),
		slow && slowCommandsSection(slow, slower),
		html('div', { class: 'two' }, clientsPart, databases && keysSection(databases)),
	];
}

// describeUnheardNodes says which nodes the tables of slow commands and clients lack. The result is '' for none.
function describeUnheardNodes() {
	if (!details.nodes.some(node => node.fields.number)) return 'This node is in no cluster, and knows no other node.';
	return details.unheard?.length > 0 ? `No reply from ${formatList(details.unheard)}.` : '';
}

// describeUncountedKeys says why the table of keys may lack some. The result is '' if all keys are counted.
function describeUncountedKeys() {
	const shards = details.uncountedShards ?? [];
	if (shards.length === 0) {
		const unserved = details.nodes.find(node => node.fields.databases_unserved)?.fields.databases_unserved;
		return unserved ? `No shard serves ${unserved}.` : '';
	}
	if (!details.report.shards) return 'This node does not serve reads, so it may not know all keys.';

	const names = formatList(shards.map(shard => 'shard ' + shard));
	return `The keys of ${names} cannot be counted at the moment.`;
}

// tableSection shows one row for each item. A column is {heading, classes, cellOf}, and the heading of the first column
// is the title of the section. gap says what the items lack. Such a table never shows emptyText, because nobody knows
// whether that text is true.
function tableSection({ id, note = '', columns, items, emptyText, gap = '', footer }) {
	const [first, ...others] = columns;
	const headings = html(
		'tr',
		{},
		html('th', { class: 'left' }, html('h2', {}, first.heading, remark(note))),
		others.map(column => html('th', { class: column.classes }, column.heading)),
	);

	const cellsOf = item => columns.map(column => html('td', { class: column.classes }, column.cellOf(item)));
	const rows = items.map(item => html('tr', {}, cellsOf(item)));
	const textRow = (classes, ...text) => html('tr', {}, html('td', { class: classes, colspan: columns.length }, text));
	if (gap !== '') rows.unshift(textRow('left gap', html('b', {}, 'Incomplete. '), gap));
	else if (rows.length === 0) rows.push(textRow('left soft', emptyText));

	return html('section', { id }, html('table', {}, html('thead', {}, headings), html('tbody', {}, rows)), footer);
}

function slowCommandsSection(calls, thresholdUsec) {
	const nodeOf = call => cluster.nodes.find(node => node.fields.number % SLOW_LOG_NODE_NUMBERS === call.node);

	return tableSection({
		id: 'slow',
		note: describeThreshold(thresholdUsec),
		columns: [
			{ heading: 'Slow commands', classes: 'left long', cellOf: call => shortenedCommand(call.command) },
			{ heading: 'Took', cellOf: call => (call.usec / 1000).toFixed(1) + ' ms' },
			{ heading: 'Client', classes: 'left', cellOf: call => call.client },
			{ heading: 'Node', classes: 'left', cellOf: call => nodeOf(call)?.name ?? NO_VALUE },
			{ heading: 'At', cellOf: call => formatSecond(call.time * 1000) },
		],
		items: calls,
		emptyText: 'No command has been slow.',
		gap: describeUnheardNodes(),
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
	const gap = describeUnheardNodes();

	return tableSection({
		id: 'clients',
		note: gap === '' ? formatCount(connections) : '',
		columns: [
			{ heading: 'Clients', classes: 'left', cellOf: group => group.name },
			{ heading: 'Library', classes: 'left wide', cellOf: group => describeLibraries(group.libraries) },
			{ heading: 'Connections', cellOf: group => formatCount(group.connections) },
			{ heading: 'Blocked', cellOf: group => formatCount(group.blocked) },
			{ heading: 'Buffers, MB', cellOf: group => (group.memory / MB.bytes).toFixed(1) },
		],
		items: clients,
		emptyText: 'No client is connected.',
		gap,
		footer: omitted > 0 && html('p', { class: 'soft' }, `${formatCount(omitted)} more not shown. See CLIENT LIST.`),
	});
}

function describeLibraries(libraries) {
	const omitted = libraries.length - LIBRARIES_SHOWN_MAX;
	return libraries.slice(0, LIBRARIES_SHOWN_MAX).join(', ') + (omitted > 0 ? ` and ${omitted} more` : '');
}

function unlistedClientsSection() {
	return tableSection({
		id: 'clients',
		columns: [{ heading: 'Clients' }],
		items: [],
		emptyText: 'There are too many connections to list them here. See CLIENT LIST.',
	});
}

function keysSection(databases) {
	const countOf = field => database => (database.isIncomplete ? '≥ ' : '') + formatCount(database[field]);

	return tableSection({
		id: 'keys',
		columns: [
			{ heading: 'Keys', classes: 'left', cellOf: database => database.name },
			{ heading: 'Keys', cellOf: countOf('keys') },
			{ heading: 'Expiring', cellOf: countOf('expires') },
			{ heading: 'Mean TTL', cellOf: database => (database.ttl ? formatDuration(database.ttl / 1000) : NO_VALUE) },
		],
		items: databases,
		emptyText: 'There are no keys.',
		gap: describeUncountedKeys(),
		footer: databases.length > 0 && bigKeysHint(databases),
	});
}

// bigKeysHint returns the command that finds the big keys of the database with the most keys.
function bigKeysHint(databases) {
	const { name } = databases.reduce((most, database) => (database.keys > most.keys ? database : most));
	const question = `Which keys of ${name} are big?` + (databases.length > 1 ? ' For another database, change -n.' : '');
	return [html('p', { class: 'soft' }, question), commandBox(`${cluster.bigKeys} -n ${name.replace('db', '')}`)];
}
