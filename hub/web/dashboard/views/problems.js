// Lists the server's problems, each with the buttons that help with it.
import { button, byId, h } from '../../chat/view/dom.js';
import { order } from '../api.js';
import { adviceFor } from '../remedies.js';
import { nameOf, readable } from '../state.js';
import { attempt, redraw, sentence, textNodes } from '../widgets.js';

/** @param {import('../remedies.js').Control} control */
function drawControl(control) {
  if ('href' in control) return h('a', { className: 'button plain', href: control.href }, control.text);

  const resume = () => attempt(() => order('api/peer', { peer: control.resumes, state: 'active' }));
  return button('plain', resume, h('span', {}, ...textNodes(`Resume ${nameOf(control.resumes)}`)));
}

/** @param {ReturnType<typeof adviceFor>} advice */
const drawProblem = ({ text, controls }) => h('li', {}, ...sentence(text), h('div', { className: 'row' }, ...controls.map(drawControl)));

/** @param {import('../types.js').Summary} summary */
export function renderProblems({ health }) {
  const problems = (health?.problem_details ?? []).map(adviceFor);
  byId('problems-card').hidden = !problems.length;
  redraw(byId('problems'), problems.map(({ text, controls }) => [readable(text), controls]), () => problems.map(drawProblem));
}
