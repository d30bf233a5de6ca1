// The URL's fragment selects the view, as in #/keys?prefix=/app/. Browsers do not send it to servers or proxies.
import { type Bytes, hexByte, percentDecode } from "./format";

export type Params = Record<string, Bytes | undefined>;

export function link(page: string, params: Params = {}): string {
  const pairs = Object.entries(params).flatMap(([name, value]) =>
    value ? [`${name}=${value.replace(/[^\w./:~-]/g, (byte) => `%${hexByte(byte)}`)}`] : [],
  );
  return `#/${page}${pairs.length ? "?" : ""}${pairs.join("&")}`;
}

export const keyLink = (key: Bytes): string => link("keys", { prefix: key.slice(0, key.lastIndexOf("/") + 1), key });

export function currentRoute(): { page: string; params: Params } {
  const [, page, query = ""] = /^#\/([^?]*)\??(.*)$/.exec(location.hash) ?? [];
  const pairs = Array.from(query.matchAll(/(\w+)=([^&]*)/g), ([, name, value = ""]) => [name, percentDecode(value)]);
  return { page: page || "overview", params: Object.fromEntries(pairs) };
}
