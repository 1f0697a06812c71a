// The page's knowledge of the cluster, and the requests that renew that knowledge. Times are in seconds since 1970,
// unless their name ends in Ms.

const SAMPLE_SECONDS = 10; // A sample covers the ten seconds before its time.
const HISTORY_SECONDS = 3600;
const OVERLAP_SECONDS = 2 * SAMPLE_SECONDS; // the margin with which samples are requested and kept
const POLLS_PER_DETAILS = 5;
const REQUEST_TIMEOUT_MS = 4500;
const OUTDATED_AFTER_MS = 5000;
const SILENCE_TOLERATED_MS = 10000;
const SAME_EVENT_WITHIN_MS = 10000;

let cluster = null; // the latest console.json (state in console.go), or null if the page cannot show the cluster
let obstacle = null; // the reason why cluster is null: {headline, detail, button, stopsPolls}
let details = {}; // the latest console.json that had the slow commands, the clients and the databases
let earlierDetails = {}; // the details before those, for the rates of the usage
let samples = []; // the figures of the last hour, oldest first
let events = []; // the failures, elections and snapshots of the last hour
let completeUntil = 0; // the time of the newest sample that all nodes have reported
const lastReports = new Map(); // the latest figures of each node, by its ID: {timeMs, node}

let csrfToken = '';
let lastReplyMs = 0; // the browser's time at which cluster arrived
let hasPollFailed = false; // The latest poll got no reply.
let isPolling = false;
let latestPoll = Promise.resolve();
let pollCount = 0;

// isOutdated reports whether the node that serves this page has stopped replying.
const isOutdated = () => hasPollFailed && Date.now() - lastReplyMs > OUTDATED_AFTER_MS;

const nodeById = id => cluster?.nodes.find(node => node.id === id);

// servingNode returns the node that serves this page, or undefined if the user may not run INFO.
const servingNode = () => nodeById(cluster.node);

// isRemoved reports whether the serving node has left the cluster, and so knows nothing about its present state.
const isRemoved = () => cluster.nodes.length === 1 && cluster.nodes[0].fields.raft_role === 'removed';

// isUnreachable reports whether a node may still run, although no other node is connected to it.
const isUnreachable = node => node.state === 'down' && node.absence !== 'down';

// request returns the node's JSON reply, with the HTTP status added. A request with a form is a POST.
async function request(path, form) {
	const response = await fetch(path, {
		method: form ? 'POST' : 'GET',
		headers: { 'Foxtail-Token': csrfToken },
		body: form && new URLSearchParams(form),
		signal: AbortSignal.timeout(REQUEST_TIMEOUT_MS),
		cache: 'no-store',
	});

	const isJSON = response.headers.get('Content-Type')?.startsWith('application/json');
	const reply = isJSON ? await response.json() : { error: (await response.text()).trim() };
	return { ...reply, status: response.status };
}

// poll renews the state and draws the page, unless a poll is under way. The result is the promise of that work.
function poll() {
	if (!isPolling) latestPoll = renewState();
	return latestPoll;
}

async function renewState() {
	const since = Math.max(completeUntil - OVERLAP_SECONDS, 0);
	const wantsDetails = pollCount % POLLS_PER_DETAILS === 0 || haveDetailsExpired();
	pollCount++;

	isPolling = true;
	const reply = await request(`console.json?since=${since}${wantsDetails ? '&details=1' : ''}`).catch(() => null);
	isPolling = false;

	if (!reply) noteNoReply();
	else if (reply.status === 401) noteLoggedOut(reply);
	else if (reply.status !== 200) noteRefusal(reply);
	else noteCluster(reply, wantsDetails);
	draw();
}

// haveDetailsExpired reports whether the details lack a part that may be available now, or are older than the latest
// change of the nodes.
function haveDetailsExpired() {
	if (!cluster || !details.nodes || !earlierDetails.nodes) return true;

	const stateOf = ({ id, state, fields }) => [id, state, fields.serving_reads, fields.keys > 0];
	const statesOf = ({ nodes }) => nodes.map(stateOf).join();
	const isHeardNow = name => cluster.nodes.some(node => node.name === name && node.state === 'up');
	const mayGrow = details.uncountedShards?.length > 0 || details.unheard?.some(isHeardNow);
	return mayGrow || statesOf(details) !== statesOf(cluster);
}

// pollEverything is like poll, but also asks for the details and the whole history, which depend on the user.
function pollEverything() {
	pollCount = 0;
	completeUntil = 0;
	poll();
}

function noteNoReply() {
	hasPollFailed = true;
	obstacle = { headline: 'This node does not answer', detail: 'The console retries every two seconds.' };
}

function noteLoggedOut({ code }) {
	cluster = null;
	details = {};
	obstacle = {
		headline: 'Log in to see the cluster',
		detail:
			'The user needs permission to run RAFT STATUS. ' +
			'For the user “default”, enter the password that you have set with the directive requirepass.',
		button: 'login',
		stopsPolls: code === 'NOPERM' || code === 'WRONGPASS', // Each poll could add a denial to ACL LOG.
	};
}

function noteRefusal({ code, error }) {
	cluster = null;
	details = {};
	if (code === 'NOPERM') {
		obstacle = {
			headline: 'This user may not see the cluster',
			detail: 'The user needs permission to run RAFT STATUS. Reload the page once the user has it, or log out.',
			button: 'logout',
			stopsPolls: true, // Each poll would add a denial to ACL LOG.
		};
	} else if (code === 'NOCERTIFICATE') {
		obstacle = { headline: 'The console needs a client certificate', detail: error };
	} else {
		obstacle = { headline: 'This node can’t show the cluster at the moment', detail: error };
	}
}

function noteCluster(reply, hasDetails) {
	const keptSince = reply.time / 1000 - HISTORY_SECONDS - OVERLAP_SECONDS;
	mergeSamples(reply.samples.map(parseSample), keptSince);
	mergeEvents(reply.events, keptSince);
	fillInSilentNodes(reply);

	const haveAllReported = !reply.nodes.some(node => node.state === 'silent' || isUnreachable(node));
	if (haveAllReported && samples.length > 0) completeUntil = samples.at(-1).time;

	cluster = reply;
	obstacle = null;
	if (hasDetails) [earlierDetails, details] = [details, reply];
	csrfToken = reply.token;
	lastReplyMs = Date.now();
	hasPollFailed = false;
}

// parseSample names the columns of RAFT HISTORY that the page shows. The data size is null if a shard is missing.
function parseSample([time, requests, writes, errors, evicted, , bytes, p50Usec, p99Usec, p999Usec, ...gaps]) {
	const [missing = 0, missingShards = 0] = gaps;
	const memoryBytes = missingShards > 0 ? null : bytes;
	return { time, requests, writes, errors, evicted, memoryBytes, p50Usec, p99Usec, p999Usec, missing, missingShards };
}

// isIncomplete reports whether a sample may lack the share of a node or a shard.
function isIncomplete(sample) {
	const ageSeconds = cluster.time / 1000 - sample.time;
	const wasUnreachable = node => isUnreachable(node) && ageSeconds < (node.fields.down_seconds ?? Infinity);
	return sample.missing > 0 || sample.missingShards > 0 || cluster.nodes.some(wasUnreachable);
}

// mergeSamples keeps, for each period, the sample that lacks the least. A node loses its share when it stops.
function mergeSamples(received, keptSince) {
	const byTime = new Map(samples.map(sample => [sample.time, sample]));
	for (const sample of received) {
		const known = byTime.get(sample.time) ?? sample;
		const extraGaps = sample.missingShards - known.missingShards || sample.missing - known.missing;
		if (extraGaps <= 0) byTime.set(sample.time, sample);
	}
	samples = [...byTime.values()].filter(sample => sample.time > keptSince).sort((a, b) => a.time - b.time);
}

// mergeEvents adds the new events. The time of a known event can differ, because it depends on the nodes that reply.
function mergeEvents(received, keptSince) {
	const hasTerm = event => event.kind === 'leader' && event.detail !== '';
	const isSame = (a, b) =>
		a.kind === b.kind &&
		a.nodeId === b.nodeId &&
		(hasTerm(a) && hasTerm(b) ? a.detail === b.detail : Math.abs(a.timeMs - b.timeMs) < SAME_EVENT_WITHIN_MS);

	const unmatched = [...events]; // Each known event stands for only one received event.
	const isNew = event => {
		const i = unmatched.findIndex(known => isSame(known, event));
		if (i >= 0) unmatched.splice(i, 1);
		return i < 0;
	};
	events = events.concat(received.filter(isNew)).filter(event => event.timeMs / 1000 > keptSince);
	events.sort((a, b) => a.timeMs - b.timeMs);
}

// fillInSilentNodes gives a node that has not replied its recent figures, because a busy node may miss a request.
function fillInSilentNodes(reply) {
	for (const node of reply.nodes) {
		const last = lastReports.get(node.id);
		const isRecent = last && reply.time - last.timeMs < SILENCE_TOLERATED_MS;

		if (node.state === 'up') lastReports.set(node.id, { timeMs: reply.time, node });
		else if (node.state === 'silent' && isRecent) Object.assign(node, last.node);
	}
}
