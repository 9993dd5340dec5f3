const END = "<!-- End -->\n";

/**
 * Replaces a generated table in a Markdown page.
 * @param source the table's source, as named in the page's marker comment
 * @throws TypeError if a marker is missing
 */
export function withTable(page: string, source: string, table: string): string {
  const mark = `<!-- Made of ${source}: make generate -->\n`;
  const begin = page.indexOf(mark) + mark.length;
  const end = page.indexOf(END, begin);
  if (begin < mark.length || end < 0)
    throw new TypeError(`the page lacks "${mark.trim()}" or "${END.trim()}" after it`);
  return page.slice(0, begin) + table + page.slice(end);
}
