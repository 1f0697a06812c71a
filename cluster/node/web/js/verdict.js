// The panel at the top of the page: the health of the cluster, its voters, and each problem with its remedy.

const iconStroke = (d, stroke, width) =>
	svg('path', {
		d,
		fill: 'none',
		stroke,
		'stroke-width': width,
		'stroke-linecap': 'round',
		'stroke-linejoin': 'round',
	});

const ICON_SHAPES = {
	well: [
		svg('circle', { cx: 20, cy: 20, r: 20, fill: 'currentColor' }),
		iconStroke('M12 20.5l5.5 5.5L28.5 15', 'var(--page)', 3.5),
	],
	warning: [
		svg('path', {
			d: 'M20 3.5L38 35H2z',
			fill: 'currentColor',
			stroke: 'currentColor',
			'stroke-width': 3,
			'stroke-linejoin': 'round',
		}),
		iconStroke('M20 14v11M20 30v.5', 'var(--warning-panel)', 3.5),
	],
	failure: [
		svg('path', { d: 'M12 1h16l11 11v16L28 39H12L1 28V12z', fill: 'currentColor' }),
		iconStroke('M13.5 13.5l13 13M26.5 13.5l-13 13', 'var(--failure-panel)', 3.5),
	],
	unknown: [
		svg('circle', {
			cx: 20,
			cy: 20,
			r: 18,
			fill: 'none',
			stroke: 'currentColor',
			'stroke-width': 3,
			'stroke-dasharray': '6 4',
		}),
		iconStroke('M15 16c0-7 10-7 10-1 0 4-5 4-5 8M20 28v.5', 'currentColor', 3),
	],
};

function levelIcon(level) {
	const shapes = ICON_SHAPES[level].map(shape => shape.cloneNode());
	return svg('svg', { class: 'icon ' + level, viewBox: '0 0 40 40', 'aria-hidden': true }, shapes);
}

function verdictPanel() {
	const { level, headline, detail, troubles } = cluster.report;
	const explanation = detail !== '' && html('p', { class: level === 'well' ? 'soft text' : 'text' }, detail);

	return html(
		'div',
		{ class: 'verdict ' + level },
		levelIcon(level),
		html('div', {}, html('h1', {}, headline), explanation),
		votersSummary(),
		troubles.length > 0 && html('div', { class: 'troubles' }, troubles.map(problemEntry)),
	);
}

// noticePanel takes the place of verdictPanel while the health of the cluster is unknown.
function noticePanel(headline, ...text) {
	const message = html('div', {}, html('h1', {}, headline), html('p', { class: 'text' }, text));
	return html('div', { class: 'verdict' }, levelIcon('unknown'), message);
}

// outdatedPanel says that the named node has stopped replying, and links the consoles of the other nodes.
function outdatedPanel(name) {
	const others = cluster.nodes.filter(node => node !== servingNode() && node.fields.http_port);
	const links = others.map((node, i) => [i > 0 && ' or ', html('a', { href: consoleURL(node) }, node.name)]);

	return noticePanel(
		name + ' does not answer the console',
		html('b', {}, `Since ${formatSecond(lastReplyMs)}. `),
		'The figures below are out of date.',
		links.length > 0 && [' Open the console of another node: ', links, '.'],
	);
}

function consoleURL(node) {
	const host = node.address.replace(/:\d+$/, '');
	return `${location.protocol}//${host}:${node.fields.http_port}/`;
}

function problemEntry(problem) {
	const { headline, troubles } = cluster.report;
	const isInHeadline =
		troubles.length === 1 &&
		(headline.toLowerCase().endsWith(problem.headline.toLowerCase()) || headline.startsWith(problem.headline));

	const beganMs = cluster.time - problem.seconds * 1000;
	const age =
		problem.seconds >= 0 && html('b', {}, `Since ${formatMinute(beganMs)}, ${formatDuration(problem.seconds)} ago. `);

	return html(
		'div',
		{},
		!isInHeadline && html('h3', {}, problem.headline),
		html('p', { class: 'text' }, age, problem.detail),
		problem.steps?.length ? problem.steps.map(remedyStep) : html('p', {}, `See ${problem.runbook} in the manual.`),
	);
}

function remedyStep({ text, command }) {
	return html('div', { class: 'step' }, html('div', {}, text), command !== '' && commandBox(command));
}

// votersSummary has one row for the cluster, or one for each shard.
function votersSummary() {
	const { nodes, report } = cluster;
	const row = (members, { needed, votes }) =>
		html('div', {}, voterSquares(members, needed), html('div', {}, votes, leaderNote(members)));
	if (!report.shards) return html('div', { class: 'votes soft' }, row(nodes, report));

	const membersOf = ({ shard }) => nodes.filter(node => node.fields.shard === shard);
	const rows = report.shards.map(shard => row(membersOf(shard), shard));
	return html('div', { class: 'votes shards soft' }, rows);
}

// leaderNote names the leader among the members. A leader that was cut off can still report its role in an older term.
function leaderNote(members) {
	const leaders = members.filter(node => node.role === 'leader' && node.state !== 'down');
	const [leader] = leaders.sort((a, b) => (b.fields.raft_term ?? 0) - (a.fields.raft_term ?? 0));
	return leader ? html('div', {}, 'Leader: ' + leader.name) : null;
}

const SQUARE_PITCH = 25;
const QUORUM_GAP = 10;

// voterSquares draws a square for each voter. The quorum needs those left of the dotted line, and the others may fail.
function voterSquares(nodes, quorum) {
	const voters = nodes.filter(node => node.voter).map(describeVoter);
	voters.sort((a, b) => a.rank - b.rank);
	const squares = voters.map((voter, i) => voterSquare(voter, i * SQUARE_PITCH + (i < quorum ? 0 : QUORUM_GAP)));

	const hasSpare = voters.length > quorum;
	const divider = svg('path', {
		d: `M${quorum * SQUARE_PITCH + 2} 0v20`,
		stroke: 'var(--soft)',
		'stroke-dasharray': '2 2',
	});
	const width = voters.length * SQUARE_PITCH + (hasSpare ? QUORUM_GAP : 0);
	return svg(
		'svg',
		{ viewBox: `0 0 ${width} 20`, width, height: 20, 'aria-hidden': true },
		squares,
		hasSpare && divider,
	);
}

// describeVoter returns the order and the title of a voter's square, and a mark if the voter does not count.
function describeVoter(node) {
	const cross = 'M6.5 6.5l7 7M13.5 6.5l-7 7';
	const dash = 'M6 10h8';

	if (node.state === 'down') return { rank: 2, title: `${node.name}: ${absenceOf(node)}`, mark: cross };
	if (faultOf(node)) return { rank: 1, title: `${node.name}: ${faultOf(node)}`, mark: dash };
	return { rank: 0, title: `${node.name}: up` };
}

function voterSquare({ title, mark }, x) {
	const fill = mark ? 'none' : 'currentColor';
	const stroke = mark ? 'var(--failure)' : 'currentColor';

	return svg(
		'g',
		{ transform: `translate(${x} 0)` },
		svg('title', {}, title),
		svg('rect', { x: 1, y: 1, width: 18, height: 18, rx: 4, fill, stroke, 'stroke-width': 1.5 }),
		mark && svg('path', { d: mark, stroke, 'stroke-width': 1.75 }),
	);
}
