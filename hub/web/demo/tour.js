// Draws the tour, sends its orders, and remembers its progress for as long as the tab is open.

import { button, byId, h } from '../chat/view/dom.js';
import { call, linkTo } from './launcher.js';
import { heldProcess, STEPS } from './steps.js';
import { setText } from './text.js';

/**
 * @import { Facts, Order, Step, View } from './steps.js'
 * @typedef {Omit<Facts, 'hasWritten' | 'hasWrittenWithoutHub'>} System
 * @typedef {{ open: string, done: string[], hasWritten: boolean, hasWrittenWithoutHub: boolean }} Progress
 */

const ENDING = 'embed';
/** A button rests for this long after a press, because it then offers the next order, which a double click must not give. */
const REST_MS = 1000;

/** @returns {Progress} */
const noProgress = () => ({ open: STEPS[0].id, done: [], hasWritten: false, hasWrittenWithoutHub: false });

/**
 * Adds a row that unfolds to the list of steps.
 * @param {string} id
 * @param {string} title
 * @param {() => void} onOpen
 * @param {...Node} content
 */
function addRow(id, title, onOpen, ...content) {
  const number = String(byId('steps').children.length + 1);
  const mark = h('span', { className: 'mark', ariaHidden: 'true' }, id === ENDING ? '→' : number);
  const opener = button('opener', onOpen, mark, title, h('span', { className: 'tick' }, 'Done'));
  const body = h('div', { className: 'body' }, ...content);
  const item = h('li', { id: `step-${id}` }, h('h3', {}, opener), body);
  byId('steps').append(item);
  return { id, item, opener, body };
}

export class Tour {
  /** @type {Progress} */
  #progress = JSON.parse(sessionStorage.getItem('tour') ?? 'null') ?? noProgress();
  /** @type {System | null} */
  #system = null;
  #isBusy = false;
  #refusal = h('p', { className: 'refusal', role: 'alert' });
  #steps = STEPS.map((step, at) => this.#addStep(step, STEPS[at + 1]?.id ?? ENDING));
  #rows = [...this.#steps, this.#addEnding()];
  #page;

  /** @param {{ refresh: () => Promise<void>, onOpen: (step: string) => void }} page */
  constructor(page) {
    this.#page = page;
    byId('restart').onclick = () => this.#startOver();
    this.#open(this.#progress.open);
  }

  /** @param {System} system */
  update(system) {
    this.#system = system;
    if (!heldProcess(system, 'hub')) this.#progress.hasWrittenWithoutHub = false;
    this.#draw();
  }

  /** Notes that the hubs have accepted a message of the user. */
  noteWritten() {
    this.#progress.hasWritten = true;
    this.#progress.hasWrittenWithoutHub = Boolean(this.#system && heldProcess(this.#system, 'hub'));
    this.#draw();
  }

  /**
   * @param {Step} step
   * @param {string} nextId
   */
  #addStep(step, nextId) {
    const status = h('p', { className: 'status', role: 'status' });
    // One button both acts and undoes, so that it keeps the keyboard's focus.
    const order = h('button', { type: 'button' });
    const inbox = h('a', { className: 'button', href: linkTo('inbox'), target: '_blank' }, 'Open the inbox');
    const next = button('', () => this.#open(nextId)?.focus(), 'Next');
    const actions = h('div', { className: 'actions' }, order, inbox, next);
    const row = addRow(step.id, step.title, () => this.#open(step.id), h('p', {}, step.text), status, actions);
    return { ...row, step, status, order, inbox, next };
  }

  #addEnding() {
    const { content } = /** @type {HTMLTemplateElement} */ (byId('ending'));
    const row = addRow(ENDING, 'Put it on your page', () => this.#open(ENDING), content);
    byId('copy').onclick = async () => {
      getSelection()?.selectAllChildren(byId('snippet'));
      const copying = navigator.clipboard.writeText(byId('snippet').textContent ?? '');
      byId('copy').textContent = await copying.then(() => 'Copied', () => 'Press Ctrl-C to copy');
    };
    return row;
  }

  /**
   * Unfolds one row, and returns its heading's button.
   * @param {string} id
   */
  #open(id) {
    this.#progress.open = id;
    for (const row of this.#rows) {
      row.body.hidden = row.id !== id;
      row.opener.ariaExpanded = String(row.id === id);
    }

    const opened = this.#rows.find((row) => row.id === id);
    setText(this.#refusal, '');
    opened?.body.append(this.#refusal);
    this.#page.onOpen(id);
    this.#draw();
    // On a phone the list scrolls by itself, and shows little more than one step.
    const list = byId('tour');
    list.scrollTop += (opened?.item ?? list).getBoundingClientRect().top - list.getBoundingClientRect().top - 8;
    return opened?.opener;
  }

  /** @type {(step: Step) => View} */
  #viewOf = (step) => (this.#system ? step.view({ ...this.#system, ...this.#progress }) : {});

  #draw() {
    const { done, open } = this.#progress;
    for (const { id, step, item, status, order, inbox, next } of this.#steps) {
      const view = this.#viewOf(step);
      if (view.isMet && id === open && !done.includes(id)) done.push(id);
      const isDone = done.includes(id);
      item.classList.toggle('is-done', isDone);
      setText(status, view.status ?? '');
      status.classList.toggle('is-met', Boolean(view.isMet));

      const offered = view.action ?? view.undo;
      setText(order, offered?.label ?? '');
      order.hidden = !offered;
      order.className = view.undo || isDone ? 'plain' : '';
      order.ariaDisabled = String(this.#isBusy);
      order.onclick = () => offered && this.#send([offered]);
      inbox.hidden = !view.offersInbox;
      next.hidden = !isDone && !view.isImpossible;
    }

    setText(byId('score'), `${done.length} of ${STEPS.length} done`);
    byId('progress').setAttribute('value', String(done.length / STEPS.length));
    setText(byId('snippet'), `<script src="${this.#system?.hub}/embed.js" data-forum="my-site" async></script>`);
    sessionStorage.setItem('tour', JSON.stringify(this.#progress));
  }

  /**
   * Sends orders one after another, and tells whether all were carried out.
   * @param {Omit<Order, 'label'>[]} orders
   */
  async #send(orders) {
    if (this.#isBusy) return false;
    this.#isBusy = true;
    setText(this.#refusal, '');
    this.#draw();
    const rest = new Promise((resolve) => { setTimeout(resolve, REST_MS); });
    try {
      for (const { route, body } of orders) await call(route, body);
      await rest;
      await this.#page.refresh();
      return true;
    } catch (error) {
      setText(this.#refusal, /** @type {Error} */ (error).message);
      return false;
    } finally {
      this.#isBusy = false;
      this.#draw();
    }
  }

  async #startOver() {
    const undos = STEPS.flatMap((step) => this.#viewOf(step).undo ?? []);
    // A drain that has just begun may not be in the summary yet.
    if (await this.#send([...undos, { route: 'resume', body: {} }])) {
      this.#progress = noProgress();
      this.#open(this.#progress.open);
    }
  }
}
