/** The web UI's form dialog. The user fills it in, reviews the result of a server-side dry run, and applies it. */
import { h, type VNode } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import type { FormLink, FromForm, Review, Sheet, ToForm, Values } from "../forms/model.ts";
import { showDialog, toast } from "./dialog.ts";
import { fieldsOf, initialValues, type OnChange } from "./fields.ts";
import { openSocket } from "./link.ts";
import { type Content, copyButton, el, yamlLines } from "./parts.ts";

interface State {
  readonly sheet?: Sheet;
  readonly values: Values;
  readonly review?: Review | undefined;
  readonly isBusy: boolean;
  readonly isLost?: boolean;
  readonly refusal: string;
  /** The user has edited a field since the form was rejected. The error stays visible in grey, to guide the fix. */
  readonly isEdited?: boolean;
  readonly log: readonly string[];
  readonly progress: string;
}

const LOST = "The connection to the plugin has ended. Close this form, and check whether your change was applied.";

export function formButton(link: FormLink, text = link.label): VNode {
  const onClick = () => showDialog((dialog) => h(Form, { link, dialog }), "sheet");
  return el(
    "button",
    { key: link.path, onClick, "aria-label": text === link.label ? undefined : `${text}: ${link.label}` },
    text,
  );
}

function Form({ link, dialog }: { link: FormLink; dialog: HTMLDialogElement }): VNode {
  const { state, update, send, file } = useForm(link, dialog);
  const { sheet, values, review, isBusy, isLost, refusal, isEdited, log, progress } = state;
  const body = useRef<HTMLElement>(null);
  useEffect(() => {
    body.current?.scrollTo(0, 0);
    body.current
      ?.querySelector<HTMLElement>(review ? ".review" : ":is(input, select, button):enabled")
      ?.focus({ preventScroll: true });
  }, [sheet, review]);
  const onChange: OnChange = (name, value, chosen) => {
    if (isBusy) return;
    file.current = chosen ?? file.current;
    update((before) => ({ values: { ...before.values, [name]: value }, isEdited: true }));
  };
  const onSubmit = (event: Event) => {
    event.preventDefault();
    if (!isBusy && !isLost) send(review ? { type: "apply" } : { type: "review", values });
  };
  const back = () => update(() => ({ review: undefined, refusal: "", log: [] }));
  const next = isBusy ? "Working…" : review ? "Apply" : "Review";
  return el(
    "form",
    { onSubmit },
    el("h2", { id: "dialog-title" }, sheet?.title ?? link.label),
    el(
      "div.body",
      { ref: body },
      // Keep the fields in the DOM while the user reviews the changes, or a file input would lose its chosen file.
      sheet &&
        el(
          "div.fields",
          { hidden: review !== undefined },
          el("p.wide", sheet.intro),
          fieldsOf(sheet.fields, values, onChange),
        ),
      review && reviewOf(review),
      !sheet && isBusy && el("p.note.loading", "Loading…"),
    ),
    el(
      "footer",
      el(
        "div.log",
        { role: "status" },
        [...log, progress].map((line) => line && el("p.note", line)),
      ),
      refusal && el(isEdited && !isLost ? "p.banner.bad.stale" : "p.banner.bad", { role: "alert" }, refusal),
      el(
        "div.actions",
        review && !isBusy && !isLost && el("button.back", { type: "button", onClick: back }, "Back"),
        el(
          "button",
          { type: "button", onClick: () => dialog.close() },
          sheet && !isLost && !(review && isBusy) ? "Cancel" : "Close",
        ),
        sheet && !isLost && el("button.primary", { "aria-disabled": isBusy }, next),
      ),
    ),
  );
}

function reviewOf({ changes, notes, warnings, yaml }: Review): Content {
  return el(
    "div.review",
    { tabIndex: -1 },
    warnings.map((warning) => el("p.banner.warn", warning)),
    el("p", "The API server has accepted this in a dry run."),
    changes.length > 0 &&
      el(
        "ul.changes",
        changes.map((change) => el("li", change)),
      ),
    notes.map((note) => el("p", note)),
    el(
      "div.manifest",
      el("header", el("h3", "YAML for Git"), copyButton(yaml, "Copy the YAML")),
      el("pre", yamlLines(yaml)),
    ),
  );
}

/** A hook that connects a form to the plugin over a WebSocket, for as long as its dialog is open. */
function useForm(link: FormLink, dialog: HTMLDialogElement) {
  const [state, setState] = useState<State>({ values: {}, isBusy: true, refusal: "", log: [], progress: "" });
  const update = (change: (before: State) => Partial<State>) =>
    setState((before) => ({ ...before, ...change(before) }));
  const socket = useRef<WebSocket>(null);
  const file = useRef<File>(null);
  useEffect(() => {
    const opened = openSocket(`form/${link.path}`);
    socket.current = opened;
    let reading = Promise.resolve();
    opened.onmessage = ({ data }) => {
      const message = JSON.parse(data) as ToForm;
      if (message.type === "read") {
        const part = file.current
          ?.slice(message.start, message.end)
          .arrayBuffer()
          .catch(() => undefined);
        reading = reading.then(async () => opened.send((await part) ?? new ArrayBuffer(0)));
      } else if (message.type === "done") {
        dialog.close();
        toast({ failed: false, text: message.text });
        if (message.path !== undefined) location.hash = `#/${message.path}`;
      } else update((before) => stateAfter(message, before));
    };
    opened.onclose = () => update(() => ({ isBusy: false, isLost: true, progress: "", refusal: LOST }));
    return () => {
      opened.onclose = null;
      opened.close();
    };
  }, []);
  const isApplying = state.isBusy && state.review !== undefined;
  useEffect(() => {
    if (!isApplying) return;
    // Guard against an accidental Escape or page reload, which would abort a running upload.
    const keep = (event: Event) => event.preventDefault();
    const ended = new AbortController();
    dialog.addEventListener("cancel", keep, ended);
    addEventListener("beforeunload", keep, ended);
    return () => ended.abort();
  }, [isApplying]);
  const send = (message: FromForm) => {
    update(() => ({ isBusy: true, isEdited: false, refusal: "", log: [] }));
    socket.current?.send(JSON.stringify(message));
  };
  return { state, update, send, file };
}

function stateAfter(message: Exclude<ToForm, { type: "read" | "done" }>, { log }: State): Partial<State> {
  const idle = { isBusy: false, progress: "" };
  switch (message.type) {
    case "sheet":
      return { ...idle, sheet: message.sheet, values: initialValues(message.sheet.fields) };
    case "review":
      return { ...idle, review: message.review };
    case "refused":
      return { ...idle, refusal: message.text };
    case "progress":
      return message.stays ? { log: [...log, message.text], progress: "" } : { progress: message.text };
  }
}
