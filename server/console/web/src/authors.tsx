// Shows who created revisions. The members look this up in their audit logs.
import type { VNode } from "preact";
import { call, useQuery } from "./api";

interface Author {
  revision: string;
  time?: string;
  user?: string;
  address?: string;
  operation?: string;
}
export interface Authors {
  authors?: Author[];
  audited?: boolean;
  problems?: string[];
}

/** Returns undefined while loading. The logs are searched again only if the revisions change. */
export function useAuthors(revisions: string[]): Authors | undefined {
  const unique = [...new Set(revisions)];
  return useQuery<Authors>(async () => (unique.length ? call("fairleadpb.Browse/Authors", { revisions: unique }) : {}), unique, 0).data;
}

export const authorColumns = (found?: Authors): string[] => (found?.audited ? ["Changed"] : []);

export function authorCells(found: Authors | undefined, revision: string): (VNode | string)[] {
  if (!found?.audited) return [];
  const author = found.authors?.find((one) => one.revision === revision);
  if (!author) return ["unknown"];
  return [
    <span key="author" title={author.operation}>
      <time dateTime={author.time}>{new Date(author.time ?? "").toLocaleString()}</time>
      {author.address && (
        <small>
          {" "}
          by {author.user || "an anonymous client"} from {author.address}
        </small>
      )}
    </span>,
  ];
}

export function AuthorProblems({ found }: { found?: Authors }): VNode | null {
  return found?.audited && found.problems ? (
    <p class="notice warn">Not all audit logs were searched. {found.problems.join("; ")}.</p>
  ) : null;
}
