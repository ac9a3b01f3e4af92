
declare module "linkstead" {
  /** A request of `fetch`, as the outside service would get it. */
  export interface StandInRequest {
    url: string;
    method: string;
    /** By their names in lower case. */
    headers: Record<string, string>;
    body: string;
  }

  /** Answers in place of an outside service. With "unreachable", the `fetch` fails as without a connection. */
  export type StandIn = (request: StandInRequest) => { status: number; headers?: Record<string, string>; body?: string } | "unreachable";

  /** Declares the stand-in that answers `fetch` at an origin under `simulate`. Nothing else uses it. */
  export function standIn(origin: string, answer: StandIn): void;

  export interface RequestOptions {
    /** Whether the bot sends the request again after a lost reply. By default it does. */
    resend?: boolean;
  }

  export interface Bot {
    /** Sends one of the game's requests with options. */
    request<Q, A>(protocol: Protocol<Q, A>, message: Input<NoInfer<Q>>, options: RequestOptions): Promise<A>;
    /** Sends a request of the kit, such as "Shop.buy". */
    request<N extends keyof KitRequests>(name: N, message?: Input<KitRequests[N][0]>, options?: RequestOptions): Promise<KitRequests[N][1]>;
  }
}
