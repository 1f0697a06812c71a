// The actions of the buttons, with their dialogs and messages.

const MESSAGE_SHOWN_MS = 6000;

// ACTIONS has the handler for each value of a button's attribute data-do. The attribute data-node selects the node, and
// perform requests the action for the state that the page showed at the click.
const ACTIONS = {
	copy: ({ button }) => copyText(button.previousSibling),
	close: () => byId('dialog').close(),
	login: askForLogin,
	logout: logOut,
	transfer: ({ node, perform }) => perform(node.name + ' is the leader now'),
	snapshot: ({ node, perform }) => confirmSnapshot(node, perform),
	remove: ({ node, perform }) => confirmRemoval(node, perform),
};

// LOGIN_ERRORS explains the error replies to a login, by their code.
const LOGIN_ERRORS = {
	WRONGPASS: 'The user name or the password is wrong, or the user is disabled.',
	NOPERM: 'This user lacks the permission to run RAFT STATUS.',
};

let messageTimer;
let isActing = false; // An action on a node is under way, or the page does not show its result yet.

function handleClick(event) {
	const button = event.target.closest('[data-do]');
	if (!button || (isActing && button.dataset.node)) return;

	const action = button.dataset.do;
	const node = nodeById(button.dataset.node);
	const form = node && {
		node: node.id,
		seen: cluster.offers[node.id][action],
		downSeconds: node.fields.down_seconds ?? 0,
	};
	ACTIONS[action]({ button, node, perform: successText => actOnNode(action, form, successText) });
}

function showMessage(text) {
	const message = byId('said');
	message.textContent = text;
	message.hidden = false;

	clearTimeout(messageTimer);
	messageTimer = setTimeout(() => (message.hidden = true), MESSAGE_SHOWN_MS);
}

// copyText avoids navigator.clipboard, which browsers offer only with HTTPS or on localhost.
function copyText(element) {
	getSelection().selectAllChildren(element);
	showMessage(document.execCommand('copy') ? 'Copied' : 'Selected: press Ctrl-C to copy');
}

// openDialog calls onConfirm with the dialog's fields if the user confirms, and closes the dialog unless staysOpen is
// true. In a dangerous dialog, Enter cancels.
function openDialog({ title, content, confirmText, isDangerous = false, staysOpen = false, onConfirm }) {
	const buttons = html(
		'div',
		{ class: 'buttons' },
		html('button', { type: 'button', 'data-do': 'close', autofocus: isDangerous }, 'Cancel'),
		html('button', { class: isDangerous && 'danger' }, confirmText),
	);
	const form = html('form', { method: 'dialog' }, html('h2', {}, title), content, buttons);
	form.addEventListener('submit', event => {
		if (staysOpen) event.preventDefault();
		onConfirm(form.elements);
	});

	const dialog = byId('dialog');
	// The form may hold a password. The event arrives after the closing, when the next dialog may already be open.
	dialog.onclose = () => {
		if (!dialog.open) dialog.replaceChildren();
	};
	dialog.replaceChildren(form);
	dialog.showModal();
}

function askForLogin() {
	const field = (label, attributes) => html('label', {}, label, html('input', attributes));
	const error = html('p', { class: 'error', role: 'alert' });

	openDialog({
		title: 'Log in',
		content: [
			html('p', { class: 'soft' }, 'The console has the permissions of this user.'),
			field('User', { name: 'user', value: 'default', autocomplete: 'username' }),
			field('Password', { name: 'password', type: 'password', autocomplete: 'current-password', autofocus: true }),
			error,
		],
		confirmText: 'Log in',
		staysOpen: true,
		onConfirm: fields => logIn(fields, error),
	});
}

// logIn closes the dialog if the login succeeds, and otherwise shows the reason in the element error.
async function logIn({ user, password }, error) {
	error.textContent = '';
	const form = { user: user.value, password: password.value };
	const reply = await request('console/login', form).catch(() => ({ error: 'The node did not answer.' }));

	if (reply.error) {
		error.textContent = LOGIN_ERRORS[reply.code] ?? reply.error;
		password.focus();
		password.select();
		return;
	}
	if (error.isConnected) byId('dialog').close(); // The user may have opened another dialog meanwhile.
	byId('login').blur(); // The dialog has returned the focus to that button, where a further Enter would log out.
	pollEverything();
}

async function logOut() {
	await request('console/logout', {}).catch(() => {}); // The reloaded page shows whether the session has ended.
	location.reload();
}

function confirmSnapshot(node, perform) {
	openDialog({
		title: `Write a snapshot on ${node.name}?`,
		content: html(
			'p',
			{},
			html('b', {}, `${node.name} then drops its history of earlier writes. `),
			'Without a backup or an archive, foxtail restore needs that history to undo a mistake, such as FLUSHALL. ',
			'Undo the mistake first.',
		),
		confirmText: 'Write snapshot',
		isDangerous: true,
		onConfirm: () => perform('The node writes a snapshot'),
	});
}

function confirmRemoval(node, perform) {
	const downSeconds = node.fields.down_seconds;
	const consequence = html(
		'p',
		{},
		downSeconds && `It has been ${absenceOf(node)} for ${formatDuration(downSeconds)}. `,
		'Its ID is never used again: the machine can come back only as a new node, with an empty directory.',
	);

	const command = html('div', { class: 'command' }, html('code', {}, 'RAFT SERVER REMOVE ' + node.id));

	openDialog({
		title: `Remove ${node.name} permanently?`,
		content: [consequence, removalAdvice(node), command],
		confirmText: 'Remove permanently',
		isDangerous: true,
		onConfirm: () => perform('The node was removed'),
	});
}

// removalAdvice says what becomes of the vote of a node whose shard needs that vote for its fault tolerance.
function removalAdvice(node) {
	const members = cluster.nodes.filter(member => member.fields.shard === node.fields.shard);
	if (!node.voter || members.filter(member => member.voter).length > 3) return null;

	const mayVote = ({ voter, state, fields }) =>
		!voter && state !== 'down' && !fields.demoted && !fields.former && fields.standby !== '1';
	const learner = members.find(mayVote);
	if (learner) return html('p', {}, `${learner.name} has joined, and gets the vote once it has caught up.`);

	const risk = 'Until there are three voters again, the cluster tolerates no failure.';
	return html('p', {}, html('b', {}, 'Start the new node first. '), risk);
}

// actOnNode disables the nodes' buttons until the page shows the result, because a second click would refer to the
// state before the action.
async function actOnNode(action, form, successText) {
	isActing = true;
	draw();

	const noReply = { error: 'The node did not answer. Check the state before you try again.' };
	const reply = await request('console/' + action, form).catch(() => noReply);
	showMessage(reply.error || successText);

	await latestPoll; // That poll may have begun before the action.
	await poll();
	isActing = false;
	draw();
}
