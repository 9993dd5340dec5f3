/** Renders a guest's settings and the list of GuestImages, with the buttons that open their forms. */
import type { Setting } from "../forms/model.ts";
import type { ImageList, ImageRow } from "../model.ts";
import { formButton } from "./form.ts";
import { badge, type Content, el, heading, note, table } from "./parts.ts";

export function settings(all: readonly Setting[]): Content {
  if (all.length === 0) return el("div.card", note("You cannot change this guest here."));
  const rows = all.map((setting) =>
    el("li", { key: setting.path }, el("h3", setting.label), el("p", setting.summary), formButton(setting, "Edit")),
  );
  return el("ul.card.settings", rows);
}

export function images({ images: rows, forms }: ImageList): Content {
  const cells = (row: ImageRow) => [row.name, badge(row.state), row.use, row.size, row.hosts, row.guests, row.note];
  return [
    heading(
      "Images",
      undefined,
      el(
        "div.actions",
        forms.map((form) => formButton(form)),
      ),
    ),
    rows.length === 0
      ? el(
          "div.card.empty",
          el("h2", "No images yet"),
          note("A guest starts from a cloud image, an installer ISO, or a container's root file system."),
        )
      : el("div.card", table(["Name", "State", "Type", "Size", "Hosts", "Guests", "Details"], rows, cells)),
  ];
}
