// Makes elements, and runs what a button starts. Text only ever enters the page as text.

/** @param {string} id */
export const byId = (id) => /** @type {HTMLInputElement} */ (document.getElementById(id));

/**
 * @template {keyof HTMLElementTagNameMap} K
 * @param {K} tag
 * @param {Partial<HTMLElementTagNameMap[K]>} properties
 * @param {...(Node | string)} children
 * @returns {HTMLElementTagNameMap[K]}
 */
export function h(tag, properties, ...children) {
  const element = Object.assign(document.createElement(tag), properties);
  element.append(...children);
  return element;
}

/**
 * Runs an action, and shows the sentence with which it resolves or fails.
 * @param {() => Promise<string | void>} action
 */
export async function attempt(action) {
  const said = byId('said');
  try {
    Object.assign(said, { textContent: await action() ?? '', className: '' });
  } catch (error) {
    Object.assign(said, { textContent: error instanceof Error ? error.message : String(error), className: 'error' });
  }
}

/**
 * A button that takes no second press while its action runs.
 * @param {string} label
 * @param {() => Promise<string | void>} action
 */
export function button(label, action) {
  const control = h('button', { type: 'button', className: 'plain' }, label);
  control.onclick = async () => {
    if (control.ariaBusy !== 'true') {
      control.ariaBusy = 'true';
      await attempt(action);
      control.ariaBusy = null;
    }
  };
  return control;
}

/**
 * @param {HTMLElement} form
 * @param {() => Promise<string | void>} action
 */
export function onSubmit(form, action) {
  form.onsubmit = (event) => {
    event.preventDefault();
    if (form.ariaBusy !== 'true') {
      form.ariaBusy = 'true';
      attempt(action).then(() => { form.ariaBusy = null; });
    }
  };
  return form;
}

/** @param {string} text */
export const hint = (text) => h('p', { className: 'hint' }, text);

/** @param {...(Node | string)} children */
export const line = (...children) => h('div', { className: 'line' }, ...children);
