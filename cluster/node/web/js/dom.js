// Creating elements, and updating the page in place.

const byId = id => document.getElementById(id);

// html returns a new element. Children may be nested arrays. Strings become text, so that nothing that a client has
// chosen becomes markup. Attributes and children that are null, undefined or false are omitted.
function html(tag, attributes, ...children) {
	return fillElement(document.createElement(tag), attributes, children);
}

// svg is like html, for the elements of a drawing.
function svg(tag, attributes, ...children) {
	return fillElement(document.createElementNS('http://www.w3.org/2000/svg', tag), attributes, children);
}

function fillElement(element, attributes, children) {
	const isPresent = value => value !== null && value !== undefined && value !== false;

	for (const [name, value] of Object.entries(attributes)) {
		if (isPresent(value)) element.setAttribute(name, value === true ? '' : value);
	}
	element.append(...children.flat(Infinity).filter(isPresent));
	return element;
}

// updateChildren makes the children of parent equal to the given ones. Existing nodes are reused, so that the focus and
// the selection survive a redraw. An element with the attribute data-key is reused only for the same key, so that a
// focused button never gets another meaning.
function updateChildren(parent, children) {
	const wanted = children.flat(Infinity).filter(Boolean);
	const keyOf = node => node.dataset?.key;

	const wantedKeys = new Set(wanted.map(keyOf));
	for (const existing of [...parent.childNodes]) {
		if (!wantedKeys.has(keyOf(existing))) existing.remove();
	}

	wanted.forEach((child, i) => {
		const existing = parent.childNodes[i] ?? null;
		if (existing && keyOf(existing) === keyOf(child)) updateNode(existing, child);
		else parent.insertBefore(child, existing);
	});
	while (parent.childNodes.length > wanted.length) parent.lastChild.remove();
}

function updateNode(existing, wanted) {
	if (existing.nodeName !== wanted.nodeName) {
		existing.replaceWith(wanted);
		return;
	}
	if (existing.nodeType === Node.TEXT_NODE) {
		if (existing.data !== wanted.data) existing.data = wanted.data;
		return;
	}

	for (const { name } of [...existing.attributes]) {
		if (!wanted.hasAttribute(name)) existing.removeAttribute(name);
	}
	for (const { name, value } of wanted.attributes) {
		if (existing.getAttribute(name) !== value) existing.setAttribute(name, value);
	}
	updateChildren(existing, [...wanted.childNodes]);
}

// remark returns secondary text that follows other text.
const remark = text => [' ', html('span', { class: 'soft' }, text)];

// commandBox returns a command line with a button that copies the line.
function commandBox(line) {
	// Each word is a box of its own, because a browser would otherwise break a line at the hyphens of a flag.
	const words = line.split(/(\s+)/).map((part, i) => (i % 2 ? part : html('span', {}, part)));
	const copy = html('button', { 'data-do': 'copy' }, 'Copy');
	return html('div', { class: 'command', 'data-key': line }, html('code', {}, words), copy);
}
