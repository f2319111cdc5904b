partial: {known: "{{ rack }}", unknown: "{{ missing }}"}
