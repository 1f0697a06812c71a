// Drawing one chart of the samples. history.js describes each chart with these fields:
//
//	title          the name of the chart
//	lines          a list of {name, read}, with the main line first; read returns a sample's value, or null
//	unit           the text that follows a value
//	limit          the value of a horizontal line, if there is one
//	isLogarithmic  true for a chart of milliseconds

// These sizes are in pixels. The margins hold the labels.
const CHART_HEIGHT = 156;
const MARGIN_LEFT = 52;
const MARGIN_RIGHT = 54;
const PLOT_TOP = 18;
const PLOT_BOTTOM = CHART_HEIGHT - 20;
const LABEL_HEIGHT = 13;
const LETTER_WIDTH = 11;

const GAP_SECONDS = 25; // A line is interrupted between points that are further apart.
const TICK_SECONDS = [5, 10, 20, 30, 60, 120, 300, 600, 900, 1800];

const LINE_CLASSES = ['main', 'second', 'third']; // Each class has a colour.

const hasValue = point => point.value !== null;
const eventLetter = index => String.fromCharCode('A'.charCodeAt(0) + index);

// chartDrawing returns the SVG element of a chart. All charts share the view: {width, begin, end, events, cursorTime}.
function chartDrawing(chart, view) {
	const { width, begin, end } = view;
	const series = chart.lines.map(line => pointsOf(line, begin));

	const values = series.flat().map(point => point.value);
	const scale = chart.isLogarithmic ? logarithmicScale(values) : linearScale(values, chart.limit);
	const right = width - MARGIN_RIGHT;
	const plot = {
		begin,
		end,
		right,
		x: time => MARGIN_LEFT + ((time - begin) / (end - begin)) * (right - MARGIN_LEFT),
		y: value => PLOT_BOTTOM - (PLOT_BOTTOM - PLOT_TOP) * scale.fractionOf(value),
	};

	const summary = chartSummary(chart, series[0], begin);
	return svg(
		'svg',
		{ class: 'chart', tabindex: 0, role: 'img', viewBox: `0 0 ${width} ${CHART_HEIGHT}`, 'aria-label': summary },
		svg('path', { class: 'incomplete', d: incompletePath(plot) }),
		scale.ticks.map(value => gridLine(plot, chart, value)),
		timeLabels(plot),
		!chart.isLogarithmic && svg('path', { class: 'area', d: areaPath(plot, series[0]) }),
		series.map((points, i) => svg('path', { class: LINE_CLASSES[i], d: linePath(plot, points) })),
		chart.limit > 0 && svg('path', { class: 'limit', d: `M${MARGIN_LEFT} ${plot.y(chart.limit)}H${right}` }),
		lineLabels(plot, chart, series),
		eventMarks(plot, view.events),
		view.cursorTime !== null && cursorMarks(plot, series, view.cursorTime),
	);
}

// pointsOf returns a point for the end of each sample, and one for the start of the first sample.
function pointsOf(line, begin) {
	const visible = samples.filter(sample => sample.time > begin);
	const points = visible.map(sample => ({ time: sample.time, value: line.read(sample) }));
	return points.length > 0 ? [startOf(points[0], begin), ...points] : [];
}

const startOf = (point, begin) => ({ time: Math.max(point.time - SAMPLE_SECONDS, begin), value: point.value });

// linearScale ends at the limit if all values fit below the limit, and otherwise at a round number.
function linearScale(values, limit = 0) {
	const largest = Math.max(1, ...values);
	const magnitude = 10 ** Math.floor(Math.log10(largest));
	const rounded = magnitude * [1, 2, 4, 10].find(factor => factor * magnitude >= largest);

	const high = largest <= limit ? limit : rounded;
	return { ticks: [0, high / 2, high], fractionOf: value => value / high };
}

// logarithmicScale spans whole powers of ten, and at least 0.1 to 100.
function logarithmicScale(values) {
	const low = values.some(value => value > 0 && value < 0.1) ? 0.01 : 0.1;
	const high = 10 ** Math.ceil(Math.log10(Math.max(100, ...values)));

	const ticks = [];
	for (let tick = low; tick <= high; tick *= 10) ticks.push(tick);
	return { ticks, fractionOf: value => Math.log(Math.max(value, low) / low) / Math.log(high / low) };
}

// chartSummary describes the main line for a screen reader.
function chartSummary(chart, points, begin) {
	const values = points.filter(hasValue).map(point => point.value);
	if (values.length === 0) return chart.title + ': no data yet';

	const format = value => formatWithUnit(value, chart.unit);
	const latest = hasValue(points.at(-1)) ? format(values.at(-1)) : 'no value';
	const range = `from ${format(Math.min(...values))} to ${format(Math.max(...values))}`;
	return `${chart.title}, ${chart.lines[0].name}: now ${latest}, since ${formatMinute(begin * 1000)} ${range}`;
}

function gridLine(plot, chart, value) {
	const y = plot.y(value);
	const label = chart.isLogarithmic && value >= 1000 ? value / 1000 + ' s' : formatWithUnit(value, chart.unit);
	return [svg('line', { x1: MARGIN_LEFT, x2: plot.right, y1: y, y2: y }), svg('text', { x: 0, y: y + 4 }, label)];
}

// timeLabels labels the time axis at the shortest interval that leaves room for the labels.
function timeLabels(plot) {
	const withSeconds = { format: formatSecond, width: 64, insetLeft: 20, insetRight: 22 };
	const withMinutes = { format: formatMinute, width: 40, insetLeft: 8, insetRight: 8 };
	const styleOf = seconds => (seconds < 60 ? withSeconds : withMinutes);
	const hasRoom = seconds => plot.x(plot.begin + seconds) - MARGIN_LEFT >= styleOf(seconds).width;

	const interval = TICK_SECONDS.find(hasRoom) ?? TICK_SECONDS.at(-1);
	const { format, insetLeft, insetRight } = styleOf(interval);

	const labels = [];
	for (let time = Math.ceil(plot.begin / interval) * interval; time < plot.end; time += interval) {
		const x = plot.x(time);
		if (x > MARGIN_LEFT + insetLeft && x < plot.right - insetRight) {
			labels.push(svg('text', { x, y: CHART_HEIGHT - 4, 'text-anchor': 'middle' }, format(time * 1000)));
		}
	}
	return labels;
}

const coordinates = (plot, point) => plot.x(point.time).toFixed(1) + ' ' + plot.y(point.value).toFixed(1);

// segmentsOf divides the points of a line at its gaps.
function segmentsOf(plot, points) {
	const segments = [];
	let previousTime = -Infinity;

	for (const point of points.filter(hasValue)) {
		if (point.time - previousTime > GAP_SECONDS) segments.push([startOf(point, plot.begin)]);
		segments.at(-1).push(point);
		previousTime = point.time;
	}
	return segments;
}

const outlineOf = (plot, segment) => segment.map(point => coordinates(plot, point)).join('L');

function linePath(plot, points) {
	const line = segment => 'M' + outlineOf(plot, segment);
	return segmentsOf(plot, points).map(line).join('');
}

function areaPath(plot, points) {
	const below = point => `${plot.x(point.time)} ${PLOT_BOTTOM}`;
	const area = segment => `M${below(segment[0])}L${outlineOf(plot, segment)}L${below(segment.at(-1))}z`;
	return segmentsOf(plot, points).map(area).join('');
}

const incompleteSamples = begin => samples.filter(sample => sample.time > begin && isIncomplete(sample));

// incompletePath covers the periods whose samples lack a node or a shard.
function incompletePath(plot) {
	const band = sample => {
		const left = plot.x(startOf(sample, plot.begin).time).toFixed(1);
		return `M${left} ${PLOT_TOP}H${plot.x(sample.time).toFixed(1)}V${PLOT_BOTTOM}H${left}z`;
	};
	return incompleteSamples(plot.begin).map(band).join('');
}

// lineLabels puts the name of each line next to its end.
function lineLabels(plot, chart, series) {
	const labels = [];
	chart.lines.forEach(({ name }, i) => {
		const last = series[i].findLast(hasValue);
		if (last) labels.push({ name, colour: LINE_CLASSES[i], y: plot.y(last.value) });
	});
	if (chart.limit) labels.push({ name: 'limit', colour: '', y: plot.y(chart.limit) });

	// Overlapping labels move down, as far as the plot has room.
	labels.sort((a, b) => a.y - b.y);
	for (let i = 1; i < labels.length; i++) {
		labels[i].y = Math.max(labels[i].y, labels[i - 1].y + LABEL_HEIGHT);
	}

	return labels.map(({ name, colour, y }, i) => {
		const yMax = PLOT_BOTTOM - (labels.length - 1 - i) * LABEL_HEIGHT;
		return svg('text', { class: 'name ' + colour, x: plot.right + 6, y: Math.min(y, yMax) + 4 }, name);
	});
}

// eventMarks draws a vertical line with a letter for each event.
function eventMarks(plot, shownEvents) {
	const positions = shownEvents.map(event => plot.x(event.timeMs / 1000));

	// Overlapping letters move to the left, as far as the plot has room.
	const letterPositions = [...positions];
	for (let i = positions.length - 2; i >= 0; i--) {
		letterPositions[i] = Math.min(letterPositions[i], letterPositions[i + 1] - LETTER_WIDTH);
	}

	return positions.map((x, i) => {
		const letterX = Math.max(letterPositions[i], MARGIN_LEFT + i * LETTER_WIDTH);
		return [
			svg('line', { class: 'event', x1: x, x2: x, y1: PLOT_TOP - 4, y2: PLOT_BOTTOM }),
			svg('text', { class: 'mark', x: letterX, y: 10, 'text-anchor': 'middle' }, eventLetter(i)),
		];
	});
}

// cursorMarks highlights the point of each line at the given time.
function cursorMarks(plot, series, time) {
	const nearest = series.map(points => points.find(point => point.time >= time));
	const marked = nearest.filter(point => point && hasValue(point));
	if (marked.length === 0) return [];

	const x = plot.x(marked[0].time);
	return [
		svg('line', { class: 'now', x1: x, x2: x, y1: PLOT_TOP, y2: PLOT_BOTTOM }),
		marked.map(point =>
			svg('circle', { class: LINE_CLASSES[nearest.indexOf(point)], cx: x, cy: plot.y(point.value), r: 3.5 }),
		),
	];
}
