// The URL's fragment selects the view, as in #/keys?prefix=/app/. Browsers do not send it to servers or proxies.
import { type Bytes, hexByte, percentDecode } from "./bytes";

export type Params = Record<string, Bytes | undefined>;

/** Returns the character that ends a folder. The browser remembers the user's choice. */
export const separator = (): string => localStorage.getItem("separator") ?? "/";

/** Each value is Bytes or ASCII text. */
export function link(page: string, params: Record<string, string | undefined> = {}): string {
  const pairs = Object.entries(params).flatMap(([name, value]) =>
    value ? [`${name}=${value.replace(/[^\w./:~-]/g, (byte) => `%${hexByte(byte)}`)}`] : [],
  );
  return `#/${page}${pairs.length ? "?" : ""}${pairs.join("&")}`;
}

export const keyLink = (key: Bytes): string => link("keys", { prefix: key.slice(0, key.lastIndexOf(separator()) + 1), key });

export function currentRoute(): { page: string; params: Params } {
  const [, page, query = ""] = /^#\/([^?]*)\??(.*)$/.exec(location.hash) ?? [];
  const pairs = Array.from(query.matchAll(/(\w+)=([^&]*)/g), ([, name, value = ""]) => [name, percentDecode(value)]);
  return { page: page || "overview", params: Object.fromEntries(pairs) };
}
