// A connection to another browser, from both descriptions to an open channel. Owns which addresses of this machine are told.

// Milliseconds.
const GATHER_WITHIN = 1500;
const OPEN_WITHIN = 10000;

const CHANNEL = 'loop-assist';
const LONGEST = 16 * 1024; // characters of a description, as many as hubs pass on: browsers try each address in it

/** A description without what is not to be told: addresses of the local network, also where they stand beside others. */
export function told(sdp, addresses) {
  const isTold = (line) => addresses === 'all' || !/^a=candidate:.* typ host/.test(line);
  const hidden = (line) => line.replace(/ raddr \S+ rport \d+/, ' raddr 0.0.0.0 rport 0');
  return sdp.split('\r\n').filter(isTold).map((line) => (addresses === 'all' ? line : hidden(line))).join('\r\n');
}

/** A description from another browser. Of anything but one channel for data it is none: nobody has films sent to this one. */
function plain(description, type) {
  const sdp = String(description?.sdp);
  const parts = sdp.match(/^m=\S*/gm) ?? [];
  if (description?.type !== type || sdp.length > LONGEST || parts.length !== 1 || parts[0] !== 'm=application') {
    throw new Error('not the description of a channel');
  }
  return { type, sdp };
}

function gathered(connection) {
  return new Promise((resolve) => {
    const look = () => {
      if (connection.iceGatheringState === 'complete') {
        resolve();
      }
    };
    connection.addEventListener('icegatheringstatechange', look);
    setTimeout(resolve, GATHER_WITHIN);
    look();
  });
}

export class Link {
  lost; // resolves when the way is gone: a browser that ends without a word never closes its channel
  #connection;
  #addresses;
  #end;
  #channel; // open, or `null` if none came about

  constructor({ ice_servers: iceServers, addresses }) {
    this.#addresses = addresses;
    this.#channel = new Promise((resolve) => { this.#end = resolve; });
    const iceTransportPolicy = addresses === 'relay' ? 'relay' : 'all';
    this.#connection = new RTCPeerConnection({ iceServers, iceTransportPolicy });
    this.#connection.addEventListener('datachannel', (event) => this.#opens(event.channel));
    this.lost = new Promise((resolve) => {
      this.#connection.addEventListener('connectionstatechange', () => {
        if (this.#connection.connectionState === 'failed') {
          this.#end(null);
          resolve();
        }
      });
    });
  }

  #opens(channel) {
    channel.binaryType = 'arraybuffer';
    channel.addEventListener('open', () => this.#end(channel));
    if (channel.readyState === 'open') {
      this.#end(channel);
    }
  }

  async #described(description) {
    await this.#connection.setLocalDescription(description);
    await gathered(this.#connection);
    const { type, sdp } = this.#connection.localDescription;
    return { type, sdp: told(sdp, this.#addresses) };
  }

  async offer() {
    this.#opens(this.#connection.createDataChannel(CHANNEL));
    return this.#described(await this.#connection.createOffer());
  }

  async answer(offer) {
    await this.#connection.setRemoteDescription(plain(offer, 'offer'));
    return this.#described(await this.#connection.createAnswer());
  }

  async answered(answer) {
    await this.#connection.setRemoteDescription(plain(answer, 'answer'));
  }

  /** Whether the other browser has answered over the network. The channel opens some round trips later. */
  isReached() {
    return ['connected', 'completed'].includes(this.#connection.iceConnectionState);
  }

  /** The channel; `null` if it does not open soon. */
  opened() {
    setTimeout(() => this.#end(null), OPEN_WITHIN);
    return this.#channel;
  }

  close() {
    this.#end(null);
    this.#connection.close();
  }
}
