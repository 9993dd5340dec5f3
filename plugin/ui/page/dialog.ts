/** The dialog in which the user confirms a web UI action. It shows the equivalent kubectl command. */
import { h, render, type VNode } from "preact";
import { useState } from "preact/hooks";
import type { Action } from "../model.ts";
import { act, type Outcome } from "./link.ts";
import { type Content, command, el } from "./parts.ts";
import { shellWord } from "./shell.ts";

const TOAST_MS = 8_000;

export function actionButton(action: Action): VNode {
  return el("button", { key: action.verb, onClick: () => confirm(action) }, action.label);
}

export function actionButtons(actions: readonly Action[]): VNode {
  return el("div.actions", actions.map(actionButton));
}

function confirm(action: Action): void {
  showDialog((dialog) => h(Confirmation, { action, dialog }));
}

export function showDialog(content: (dialog: HTMLDialogElement) => Content, className = ""): void {
  const dialog = document.body.appendChild(document.createElement("dialog"));
  dialog.className = className;
  dialog.setAttribute("aria-labelledby", "dialog-title");
  dialog.addEventListener("close", () => {
    render(null, dialog);
    dialog.remove();
  });
  render(content(dialog), dialog);
  dialog.showModal();
}

function Confirmation({ action, dialog }: { action: Action; dialog: HTMLDialogElement }): VNode {
  const { verb, name, label, effect, inputLabel, choices } = action;
  const [input, setInput] = useState(choices?.[0]?.value ?? "");
  const [isBusy, setBusy] = useState(false);
  const [refusal, setRefusal] = useState("");
  const onSubmit = async (event: Event) => {
    event.preventDefault();
    if (isBusy) return;
    setBusy(true);
    const outcome = await act({ verb, name, input });
    setBusy(false);
    if (outcome.failed && dialog.open) return setRefusal(outcome.text);
    dialog.close();
    toast(outcome);
  };
  const onInput = (event: Event) => setInput((event.target as HTMLInputElement).value);
  const options = choices?.map(({ value }) => el("option", { value }, value));
  const remark = choices?.find(({ value }) => value === input)?.note;
  const field = options ? el("select", { value: input, onInput }, options) : el("input", { value: input, onInput });
  const commandLine =
    input === "" ? action.command.replace(/ --\S+ \{\}/, "") : action.command.replace("{}", () => shellWord(input));
  return el(
    "form",
    { onSubmit },
    el("h2", { id: "dialog-title" }, `${label}: ${name}`),
    el("p", effect),
    inputLabel && el("label", inputLabel, field, remark && el("span.note", remark)),
    command(commandLine),
    refusal && el("p.banner.bad", { role: "alert" }, refusal),
    el(
      "div.actions",
      el("button", { type: "button", onClick: () => dialog.close() }, isBusy ? "Close" : "Cancel"),
      el(
        "button.primary",
        { autofocus: inputLabel === undefined, "aria-disabled": isBusy },
        isBusy ? "Working…" : label,
      ),
    ),
  );
}

/** Shows an action's outcome. A success disappears by itself; a failure stays until it is dismissed. */
export function toast({ failed, text }: Outcome): void {
  const box = document.createElement("div");
  box.className = `toast ${failed ? "bad" : "good"}`;
  render([el("span", text), el("button.quiet", { onClick: () => box.remove() }, "Dismiss")], box);
  document.querySelector("#toasts")?.append(box);
  if (!failed) setTimeout(() => box.remove(), TOAST_MS);
}
