// Whether the hub answers, as far as its last answers tell; and the line that says so.
(function (chat) {
  'use strict';

  const mark = chat.byId('connection');
  const line = chat.byId('status');
  const listeners = [];

  let state = 'connecting';
  let troubleSince = Date.now();

  function turn(to) {
    if (state === to) {
      return;
    }
    if (state === 'connected' || to === 'connected') {
      troubleSince = Date.now();
    }
    const wasConnected = state === 'connected';
    state = to;
    mark.dataset.state = to;
    mark.title = chat.text(to);
    // Nobody needs to be told that all is well.
    line.textContent = to === 'connected' ? '' : chat.text(to);
    if (to === 'connected' && !wasConnected) {
      listeners.forEach((listener) => listener());
    }
  }

  chat.connection = {
    isGood: () => state === 'connected',
    /** For how long nothing was answered, milliseconds. */
    trouble: () => (state === 'connected' ? 0 : Date.now() - troubleSince),
    /** An answer came, or none. One that the hub refuses is an answer. */
    heard: (answer) => turn(answer.status === 0 ? 'offline' : answer.status >= 500 ? chat.outageOf(answer) : 'connected'),
    isSlow: () => turn(state === 'connected' ? 'slow' : state),
    isMoving: () => turn('moving'),
    onReturn: (listener) => listeners.push(listener),
  };
})(window.loopChat);
