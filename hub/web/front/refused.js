// Tells the widget that the hub has answered, so that it does not try the other hubs.
window.parent.postMessage({ refused: true }, '*');
