package orbit

import (
	"cmp"
	"context"
	"log/slog"
)

// Logger returns the worker's logger with the attributes workflow, execution, run, step, task and attempt.
// Outside a handler's context, it returns slog.Default().
func Logger(ctx context.Context) *slog.Logger {
	task := TaskFrom(ctx)
	if task == nil {
		return slog.Default()
	}
	handler := cmp.Or(task.logger, slog.Default()).Handler()
	if h, ok := handler.(logHandler); ok { // It would add the attributes again.
		handler = h.Handler
	}
	return slog.New(handler.WithAttrs(task.logAttrs()))
}

// LogHandler adds the attributes of [Logger] to each record that is logged with a handler's context, as by
// slog.InfoContext. They belong to the logger's current group, if it has one.
//
//	slog.SetDefault(slog.New(orbit.LogHandler(slog.NewJSONHandler(os.Stderr, nil))))
func LogHandler(next slog.Handler) slog.Handler { return logHandler{next} }

type logHandler struct{ slog.Handler }

func (h logHandler) Handle(ctx context.Context, record slog.Record) error {
	if task := TaskFrom(ctx); task != nil {
		record = record.Clone()
		record.AddAttrs(task.logAttrs()...)
	}
	return h.Handler.Handle(ctx, record)
}

func (h logHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return logHandler{h.Handler.WithAttrs(attrs)}
}

func (h logHandler) WithGroup(name string) slog.Handler { return logHandler{h.Handler.WithGroup(name)} }

func (t *Task) logAttrs() []slog.Attr {
	return []slog.Attr{
		slog.String("workflow", t.Workflow), slog.String("execution", t.ExecutionID), slog.Int("run", t.Run),
		slog.String("step", t.StepID), slog.String("task", t.Name), slog.Int("attempt", t.Attempt),
	}
}
