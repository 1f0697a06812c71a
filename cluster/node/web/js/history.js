// The history of the last hour: four charts with their figures, the events, and the cursor that selects a sample.

const EVENTS_SHOWN_MAX = 8;
const CHART_WIDTH_MIN = 200;
const CHART_WIDTH_DEFAULT = 290; // This width applies until the browser has laid out the charts.

const INCOMPLETE_NOTE = 'The shaded periods lack the share of a node or a shard that has stopped or does not reply.';

const EVENT_TEXTS = {
	down: name => `${name} stopped answering`,
	back: name => `${name} is back`,
	leader: name => `${name} became the leader`,
	snapshot: (name, bytes) => `${name} wrote a snapshot` + (bytes ? ' of ' + formatBytes(Number(bytes)) : ''),
	'disk-full': name => `The disk of ${name} was full`,
	'disk-free': name => `The disk of ${name} had free space again`,
	'memory-full': name => `Memory was full on ${name}`,
	'memory-free': name => `Memory was below the limit again on ${name}`,
};

let cursorTime = null; // the time that the user points at, or null to show the newest figures

// shownPeriod returns the times at which the charts begin and end: the last hour, or the part that the cluster knows.
function shownPeriod() {
	const end = cluster.time / 1000;
	const firstSampleTime = Math.min(samples[0]?.time ?? end, end);
	const knownSince = Math.min(firstSampleTime - SAMPLE_SECONDS, ...events.map(event => event.timeMs / 1000));
	return { begin: Math.max(end - HISTORY_SECONDS, knownSince), end };
}

// isRepeatedSoon reports whether the winner of an election has also won the next one at once, as the first node of a new
// cluster does.
function isRepeatedSoon(event) {
	const next = event.kind === 'leader' && events.slice(events.indexOf(event) + 1).find(({ kind }) => kind === 'leader');
	return next?.nodeId === event.nodeId && next.timeMs - event.timeMs < SAME_EVENT_WITHIN_MS;
}

function historySection() {
	const { begin, end } = shownPeriod();
	const recentEvents = events.filter(event => event.timeMs / 1000 >= begin && !isRepeatedSoon(event));
	const shownEvents = recentEvents.slice(-EVENTS_SHOWN_MAX);
	const omitted = recentEvents.length - shownEvents.length;
	const width = Math.max(CHART_WIDTH_MIN, document.querySelector('.charts > div')?.clientWidth || CHART_WIDTH_DEFAULT);
	const view = { width, begin, end, events: shownEvents, cursorTime };

	const charts = [requestsChart(), latencyChart(), memoryChart(), errorsChart()];
	const panels = charts.map(chart =>
		html('div', {}, html('h2', {}, chart.title), chartFigures(chart), chartDrawing(chart, view)),
	);
	return html(
		'section',
		{ id: 'history' },
		html('div', { class: 'charts' }, panels),
		incompleteSamples(begin).length > 0 && html('p', { class: 'soft', id: 'incomplete' }, INCOMPLETE_NOTE),
		shownEvents.length > 0 && html('ol', {}, shownEvents.map(eventEntry)),
		omitted > 0 && html('p', { class: 'soft' }, `${formatCount(omitted)} earlier not shown. See RAFT HISTORY.`),
	);
}

function eventEntry(event, index) {
	const node = nodeById(event.nodeId);
	const name = event.name || (node?.name ?? 'A former member');
	const text = EVENT_TEXTS[event.kind]?.(name, event.detail) ?? `${event.kind}: ${name}`;
	const time = html('span', { class: 'soft' }, formatSecond(event.timeMs));
	return html('li', {}, html('b', {}, eventLetter(index)), time, text, shardRemark(node));
}

// chartFigures shows the selected sample above a chart. chart.figuresOf returns the main figure, its caption, and a
// list of minor figures.
function chartFigures(chart) {
	const hasCursor = cursorTime !== null;
	const selected = samples.find(sample => hasCursor && sample.time >= cursorTime) ?? samples.at(-1);
	if (!selected) return [html('div', { class: 'figure soft' }, 'after the first 10 s'), html('div', { class: 'more' })];

	const { main, caption, minor } = chart.figuresOf(selected);
	const when = hasCursor ? ' at ' + formatSecond(selected.time * 1000) : '';
	const share = isIncomplete(selected) ? ' (incomplete)' : '';
	return [
		html('div', { class: 'figure' }, html('b', {}, main), html('span', {}, ' ' + caption + when + share)),
		html('div', { class: 'more' }, minor),
	];
}

const minorFigure = (name, text) => html('span', {}, name + ' ', html('i', {}, text));

function requestsChart() {
	const all = sample => sample.requests / SAMPLE_SECONDS;
	const writes = sample => sample.writes / SAMPLE_SECONDS;
	const reads = sample => Math.max(sample.requests - sample.writes, 0) / SAMPLE_SECONDS;

	return {
		title: 'Requests per second',
		unit: '',
		lines: [
			{ name: 'all', read: all },
			{ name: 'writes', read: writes },
		],
		figuresOf: sample => ({
			main: formatFigure(all(sample)),
			caption: '',
			minor: [minorFigure('reads', formatFigure(reads(sample))), minorFigure('writes', formatFigure(writes(sample)))],
		}),
	};
}

function latencyChart() {
	const inMs = field => sample => (sample.requests > 0 ? sample[field] / 1000 : null);
	const p50 = inMs('p50Usec');
	const p99 = inMs('p99Usec');
	const p999 = inMs('p999Usec');

	return {
		title: 'Latency seen by clients',
		unit: ' ms',
		isLogarithmic: true,
		lines: [
			{ name: 'p99', read: p99 },
			{ name: 'p50', read: p50 },
			{ name: 'p99.9', read: p999 },
		],
		figuresOf: sample => ({
			main: formatFigure(p99(sample), 2),
			caption: 'ms p99',
			minor: [minorFigure('p50', formatFigure(p50(sample), 2)), minorFigure('p99.9', formatFigure(p999(sample), 2))],
		}),
	};
}

function memoryChart() {
	const limits = cluster.nodes.map(node => Number(node.fields.maxmemory)).filter(bytes => bytes > 0);
	const hasLimit = limits.length > 0;
	const limitBytes = hasLimit ? Math.min(...limits) : 0;

	const sizes = [limitBytes, ...samples.map(sample => sample.memoryBytes)];
	const unit = sizes.some(bytes => bytes >= MB.bytes) ? commonUnit(sizes) : KB; // A few keys must not read as 0.0 MB.
	const limit = limitBytes / unit.bytes;
	const used = sample => (sample.memoryBytes === null ? null : sample.memoryBytes / unit.bytes);

	const unknownFigures = { main: NO_VALUE, caption: 'unknown', minor: [] };
	const knownFigures = sample => ({
		main: formatFigure(used(sample)),
		caption: unit.name + (hasLimit ? ' of ' + formatFigure(limit) : ', no limit'),
		minor: [
			hasLimit && minorFigure('used', Math.round((sample.memoryBytes * 100) / limitBytes) + ' %'),
			cluster.report.shards && minorFigure('of the fullest shard', ''),
		],
	});

	return {
		title: 'Data size',
		unit: ' ' + unit.name,
		limit,
		lines: [{ name: 'data', read: used }],
		figuresOf: sample => (sample.memoryBytes === null ? unknownFigures : knownFigures(sample)),
	};
}

function errorsChart() {
	const errors = sample => sample.errors / SAMPLE_SECONDS;
	const evicted = sample => sample.evicted / SAMPLE_SECONDS;

	return {
		title: 'Errors and evictions per second',
		unit: '',
		lines: [
			{ name: 'errors', read: errors },
			{ name: 'evicted', read: evicted },
		],
		figuresOf: sample => ({
			main: formatFigure(errors(sample)),
			caption: 'errors',
			minor: [minorFigure('evicted', formatFigure(evicted(sample)))],
		}),
	};
}

function moveCursor(time) {
	if (time === cursorTime) return;
	cursorTime = time;
	draw();
}

// timeAtPointer returns the time of the sample below the pointer, or null outside the charts.
function timeAtPointer(event) {
	const box = event.target.closest?.('.chart')?.getBoundingClientRect();
	if (!box) return null;

	const fraction = (event.clientX - box.left - MARGIN_LEFT) / (box.width - MARGIN_LEFT - MARGIN_RIGHT);
	if (fraction < 0 || fraction > 1) return null;

	const { begin, end } = shownPeriod();
	return Math.round((begin + fraction * (end - begin)) / SAMPLE_SECONDS) * SAMPLE_SECONDS;
}

// moveCursorByKey lets the arrow keys move the cursor of a focused chart by a sample, or by a minute in a long history.
// Escape and a step beyond the newest sample return to the live figures.
function moveCursorByKey(event) {
	if (event.key === 'Escape') moveCursor(null);

	const direction = { ArrowLeft: -1, ArrowRight: 1 }[event.key];
	if (!direction || !document.activeElement.closest('.chart') || samples.length === 0) return;
	event.preventDefault();

	const oldest = samples[0].time;
	const newest = samples.at(-1).time;
	const stepSeconds = samples.length > 60 ? 60 : SAMPLE_SECONDS;
	const time = (cursorTime ?? newest) + direction * stepSeconds;
	moveCursor(time > newest ? null : Math.max(time, oldest));
}
