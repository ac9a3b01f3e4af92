// A room that a test steps by hand. It runs the server's own code for rooms, which a control returns as text.
import { registerHooks } from "node:module";
import type { Input, MessageType, Viewer } from "linkstead";

const ROOT = "linkstead:/";

export interface RoomOptions {
  /** Unless it is set, two players. A seat's account is `player0` and so on; with `account: undefined`, the seat is open. */
  seats?: { account?: string; team?: number; isBot?: boolean; payload?: object }[];
  setup?: object;
  /** It decides the room's random numbers. Unless it is set, 0. */
  seed?: number;
}

/** A method throws with the rule's line if a rule fails, or if the room has a mistake that `dev` would report. */
export interface Room<State, In, Out, Entity, Summary> {
  /** The last tick that has run. */
  readonly tick: number;
  /** All that the rules have passed to `play.emit`. */
  readonly events: readonly unknown[];
  /** It is set once a rule has called `play.finish`. The winners are seats. */
  readonly result?: { summary: Summary; winners: number[] };

  /** Runs this many ticks, or fewer if the room finishes. */
  step(ticks?: number): Promise<void>;
  /** Runs one tick with this input. The code is 0, or the number of the error that has rejected it. */
  input(seat: number, input: Input<In>): Promise<{ code: number; reply: Out | null }>;
  /** Runs one tick with this message for `receive`. */
  send(message: object): Promise<void>;
  /** Runs one tick with this call of `seatChanged`. */
  changeSeat(seat: number, change: "connected" | "disconnected" | "left"): Promise<void>;
  /** Returns a copy of the state, or the result of `save`. In a new room, it and `setState` first run one tick. */
  state(): Promise<State>;
  /** Replaces the state. An absent field gets its default. */
  setState(state: Input<State>): Promise<void>;
  /** Returns the entities that a viewer may see now. */
  entities(viewer: Viewer): Map<number, Entity>;
  /** Returns all messages of this type that `play.push` has sent to a viewer. */
  pushes<T>(type: MessageType<T>, viewer: Viewer): T[];
}

let sources: Record<string, string> | undefined;

export async function openRoom<R>(code: { sources: Record<string, string> }, type: string, state: string, options: RoomOptions): Promise<R> {
  if (!sources) serveModules((sources = code.sources));

  // The bundler leaves the import of a variable as it is.
  const url = `${ROOT}worker/stepped-room.js`;
  const { SteppedRoom } = await import(url);
  return SteppedRoom.open(code, type, state, options);
}

function serveModules(texts: Record<string, string>): void {
  registerHooks({
    resolve(specifier, context, next) {
      const url = URL.parse(specifier, context.parentURL)?.href;
      return url?.startsWith(ROOT) ? { url, shortCircuit: true } : next(specifier, context);
    },
    load(url, context, next) {
      return url.startsWith(ROOT) ? { format: "module", source: texts[url.slice(ROOT.length)], shortCircuit: true } : next(url, context);
    },
  });
}
