// Drawing the whole page from the state in state.js, and starting the polls.

const POLL_INTERVAL_MS = 2000;
const HIDDEN_POLL_AFTER_MS = 9000; // A hidden tab shows only its title, and therefore polls less often.
const LEVEL_SYMBOLS = { well: '✓', warning: '▲', failure: '✕' };

function draw() {
	if (cluster) drawCluster();
	else if (obstacle) drawObstacle();
}

function drawObstacle() {
	document.title = obstacle.button === 'login' ? 'Foxtail' : '? Foxtail';
	byId('from').textContent = '';
	byId('clock').textContent = '';
	document.body.classList.remove('old');
	if (obstacle.button) showLoginButton(obstacle.button === 'logout');

	updateChildren(byId('verdict'), [noticePanel(obstacle.headline, obstacle.detail)]);
	updateChildren(byId('rest'), []);
}

function drawCluster() {
	const name = servingNode()?.name ?? location.host;
	const outdated = isOutdated();

	document.title = outdated ? `? ${name} does not answer` : titleOf(cluster.report);
	document.body.classList.toggle('old', outdated);
	byId('from').textContent = 'seen from ' + name + (cluster.user ? ' by ' + cluster.user : '');
	byId('clock').textContent = (outdated ? 'Last heard ' : 'Live, ') + formatSecond(lastReplyMs);
	showLoginButton(cluster.loggedIn);

	updateChildren(byId('verdict'), [outdated ? outdatedPanel(name) : verdictPanel()]);
	const sections = isRemoved() ? [] : [nodesSection(), cluster.hasHistory && historySection(), detailsSections()];
	updateChildren(byId('rest'), sections);
}

function titleOf({ level, headline }) {
	return LEVEL_SYMBOLS[level] + ' ' + (level === 'well' ? 'Foxtail' : headline);
}

function showLoginButton(isLoggedIn) {
	const button = byId('login');
	button.textContent = isLoggedIn ? 'Log out' : 'Log in';
	button.dataset.do = isLoggedIn ? 'logout' : 'login';
	button.hidden = false;
}

function pollIfDue() {
	if (obstacle?.stopsPolls) return;
	if (!document.hidden || Date.now() - lastReplyMs > HIDDEN_POLL_AFTER_MS) poll();
	if (hasPollFailed) draw(); // The figures can become outdated while a poll hangs.
}

document.addEventListener('click', handleClick);
// A tap moves no pointer, and changes the focus between its two other events.
for (const type of ['pointermove', 'pointerdown', 'click']) {
	document.addEventListener(type, event => moveCursor(timeAtPointer(event)));
}
document.addEventListener('keydown', moveCursorByKey);
document.documentElement.addEventListener('pointerleave', event => {
	if (event.pointerType !== 'touch') moveCursor(null); // A finger leaves the page at the end of each tap.
});
// A redraw can remove the focused element, and must end before the next redraw begins.
document.addEventListener('focusout', () => queueMicrotask(() => moveCursor(null)));
document.addEventListener('visibilitychange', pollIfDue);
window.addEventListener('resize', draw);

setInterval(pollIfDue, POLL_INTERVAL_MS);
poll();
