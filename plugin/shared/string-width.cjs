// string-width takes a quarter of a command's time to load. CommonJS loads it on first use, also in a bundle.
exports.stringWidth = (text) => require("string-width").default(text);
